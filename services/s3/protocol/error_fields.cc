#include "services/s3/protocol/error_fields.h"

#include <algorithm>

#include "runtime/text/utf8.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {
namespace {

std::string condition_field(std::string_view header) {
    std::string name(header);
    for (size_t at = name.find("if-"); at < name.size(); ++at) {
        if (at == 0 || name[at - 1] == '-') name[at] = static_cast<char>(name[at] - 'a' + 'A');
    }
    return error_field("Condition", name);
}

// A write whose If-Match fails has found an object, so an If-None-Match: * beside it fails too.
std::string condition_of_write(const Request& request) {
    if (request.query.contains("batch")) return "";  // Each item has its own conditions.
    if (request.headers.contains("if-none-match")) return condition_field("if-none-match");
    return request.headers.contains("if-match") ? condition_field("if-match") : "";
}

// Returns the object that the error is about. An If-Match header makes a copy fail on a missing destination too.
ObjectName subject_of(const Error& error, const Request& request, bool has_bucket) {
    const bool is_missing = error.code == kNoSuchBucket || error.code.name == "NoSuchVersion" ||
                            (error.code == kNoSuchKey && !request.headers.contains("if-match"));
    if (has_bucket && is_missing && request.method == "PUT" && request.headers.contains("x-amz-copy-source")) {
        if (std::optional<ObjectName> source = request.copy_source()) return std::move(*source);
    }
    return {request.bucket, request.key, std::string(request.parameter("versionId"))};
}

std::string_view resource_type_of(const Request& request) {
    if (request.bucket.empty()) return "SERVICE";
    return request.key.empty() ? "BUCKET" : "OBJECT";
}

}  // namespace

std::string error_field(std::string_view name, const TextPiece& value) {
    const std::string text(value.text());
    const bool is_plain =
        is_utf8(text) && std::ranges::none_of(text, [](unsigned char c) { return c < ' ' && c != '\n'; });
    return XmlWriter().add(name, is_plain ? text : url_encode(text, true)).finish();
}

std::string argument_fields(std::string_view name, std::string_view value) {
    return error_field("ArgumentName", name) + error_field("ArgumentValue", value);
}

void fail_condition(std::string_view header) {
    fail(kPreconditionFailed, "At least one of the pre-conditions you specified did not hold", condition_field(header));
}

std::string error_fields(const Error& error, const Request& request, bool has_bucket) {
    std::string fields = error.details;
    const auto add = [&fields](std::string_view name, std::string_view value) {
        if (!value.empty() && fields.find(str_cat("<", name, ">")) == std::string::npos)
            fields += error_field(name, value);
    };
    const ObjectName subject = subject_of(error, request, has_bucket);
    add("BucketName", subject.bucket);
    add("Key", subject.key);
    if (error.code == kPreconditionFailed && error.details.empty()) fields += condition_of_write(request);
    if (error.code.name == "NoSuchVersion") add("VersionId", subject.version);
    if (error.code == kNoSuchUpload || error.code == kInvalidPart || error.code.name == "InvalidPartOrder")
        add("UploadId", request.parameter("uploadId"));
    if (error.code.name == "InvalidRange") add("RangeRequested", request.header("range"));
    if (error.code.name == "InvalidPartNumber") add("PartNumberRequested", request.parameter("partNumber"));
    if (error.code == kMethodNotAllowed) {
        add("Method", request.method);
        add("ResourceType",
            error.headers.starts_with("x-amz-delete-marker") ? "DeleteMarker" : resource_type_of(request));
    }
    if (error.code == kEntityTooLarge && request.method == "PUT") {
        add("ProposedSize", request.header("x-amz-decoded-content-length"));
        add("ProposedSize", request.header("content-length"));
    }
    return fields;
}

}  // namespace sandstore::s3

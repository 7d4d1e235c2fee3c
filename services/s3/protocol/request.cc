#include "services/s3/protocol/request.h"

#include <algorithm>

#include "actors/objects/bucket_name.h"
#include "actors/objects/object_keys.h"
#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr ErrorCode kInvalidUri{400, "InvalidURI"};

// Clients send these with no value, too.
bool is_parameter(std::string_view name) {
    return name.starts_with("response-") || lower_case(name).starts_with("x-") ||
           is_among(
               "bucket-region continuation-token delimiter encoding-type fetch-owner key-marker list-type marker "
               "max-buckets max-keys max-parts max-uploads part-number-marker partNumber prefix start-after "
               "upload-id-marker version-id-marker versionId",
               name);
}

// Subresources of AWS that are not implemented, and that Signature Version 2 does not cover.
bool is_recent_subresource(std::string_view name) {
    return is_among(
        "abac annotation default-storage-class metadataAnnotationTable metadataConfiguration metadataInventoryTable "
        "metadataJournalTable metadataTable part",
        name);
}

void read_query(std::string_view query, Request* request) {
    for (std::string_view pair : list_in(query, "&")) {
        std::string name = form_decode(take_until(&pair, "="));
        std::string value = form_decode(pair);
        // Responses repeat these values in XML.
        if (!is_utf8(value) && (is_parameter(name) || is_subresource(name)))
            fail(kInvalidUri, str_cat("The query parameter ", url_encode(name), " is not valid UTF-8."));
        if (request->query.contains(name)) {
            request->repeated_parameters.emplace_back(std::move(name), std::move(value));
        } else {
            request->query.emplace(std::move(name), std::move(value));
        }
    }
}

// Host names ignore letter case, and may end with the dot of the DNS root.
std::string normalized_host(std::string_view host) {
    return lower_case(trimmed(take_until(&host, ":"), "."));
}

// Returns the bucket that a host BUCKET.domain names, or an empty string.
std::string bucket_in_host(std::string_view host, std::string_view domain) {
    if (domain.empty()) return "";
    const std::string name = normalized_host(host);
    const std::string suffix = "." + normalized_host(domain);
    return name.ends_with(suffix) ? name.substr(0, name.size() - suffix.size()) : "";
}

}  // namespace

bool is_subresource(std::string_view name) {
    return is_among(
        "accelerate acl analytics attributes batch consistency cors delete encryption intelligent-tiering inventory "
        "legal-hold lifecycle location logging metrics notification object-lock ownershipControls policy "
        "policyStatus publicAccessBlock quota renameObject replication requestPayment restore retention select "
        "session tagging torrent uploadId uploads versioning versions website",
        name);
}

Request Request::parse(std::string method, std::string_view target, Fields headers, std::string_view domain) {
    if (!target.starts_with('/')) fail(kInvalidUri, "The path must begin with a slash.");
    Request request;
    request.method = std::move(method);
    request.headers = std::move(headers);
    request.path = take_until(&target, "?");
    read_query(target, &request);
    request.bucket = bucket_in_host(request.header("host"), domain);
    request.is_virtual_host = !request.bucket.empty();
    std::string_view rest = std::string_view(request.path).substr(1);
    if (!request.is_virtual_host) request.bucket = url_decode(take_until(&rest, "/"));
    if (rest.find('+') != std::string_view::npos) request.key_with_spaces = form_decode(rest);
    request.key = url_decode(rest);
    if (request.key.empty()) return request;
    if (request.bucket.empty()) fail(kInvalidUri, "The path has an object key but no bucket name.");
    check_key(request.key);
    return request;
}

uint32_t Request::count(std::string_view name, uint32_t otherwise, uint32_t most) const {
    if (parameter(name).empty()) return otherwise;
    return std::min(static_cast<uint32_t>(number_argument(name, parameter(name), 0, INT32_MAX)), most);
}

std::string_view Request::subresource() const {
    std::string_view found;
    for (const auto& [name, value] : query) {
        if (!is_subresource(name)) {
            if (!value.empty() || name.empty() || is_parameter(name)) continue;
            // A subresource that AWS adds later must not overwrite or delete the object itself. A number is none.
            const bool is_word = name.find_first_not_of("0123456789.-_") != std::string::npos;
            if (is_recent_subresource(name) || (is_word && !is_read())) return name;
            continue;
        }
        if (!found.empty()) {
            fail(kInvalidArgument, str_cat("Conflicting query string parameters: ", found, ", ", name),
                 argument_fields("ResourceType", found));
        }
        found = name;
    }
    return found;
}

std::optional<ObjectName> Request::copy_source() const {
    std::string_view version = header("x-amz-copy-source");
    std::string path;
    try {
        path = url_decode(take_until(&version, "?versionId="));
    } catch (const Error&) {
        return std::nullopt;
    }
    std::string_view rest = std::string_view(path).substr(path.starts_with('/') ? 1 : 0);
    const std::string_view source_bucket = take_until(&rest, "/");
    if (source_bucket.empty() || rest.empty()) return std::nullopt;
    return ObjectName{std::string(source_bucket), std::string(rest), std::string(version)};
}

bool is_bucket_name(std::string_view name) {
    return is_valid_bucket_name(name);
}

void check_key(std::string_view key) {
    if (key.empty()) fail(kInvalidArgument, "The object key must not be empty.");
    if (key.size() > kObjectKeyBytesMax)
        fail({400, "KeyTooLongError"},
             str_cat("The object key is too long (", key.size(), " bytes, limit ", kObjectKeyBytesMax, ")."),
             error_field("Size", key.size()) + error_field("MaxSizeAllowed", kObjectKeyBytesMax));
    if (!is_utf8(key)) fail(kInvalidUri, "The object key is not valid UTF-8.");
}

}  // namespace sandstore::s3

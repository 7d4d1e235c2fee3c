#include "services/s3/protocol/conditions.h"

#include <algorithm>
#include <initializer_list>

#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

bool is_one_of(std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::find(words, word) != words.end();
}

bool is_condition(std::string_view header) {
    return is_one_of(header, {"if-match", "if-none-match", "if-modified-since", "if-unmodified-since"}) ||
           header.starts_with("x-amz-if-") || header.starts_with("x-amz-copy-source-if-");
}

bool is_evaluated(std::string_view header, const Request& request, std::string_view operation) {
    if (header.starts_with("x-amz-")) {
        return is_one_of(operation, {"CopyObject", "UploadPartCopy"}) &&
               is_one_of(header, {"x-amz-copy-source-if-match", "x-amz-copy-source-if-none-match",
                                  "x-amz-copy-source-if-modified-since", "x-amz-copy-source-if-unmodified-since"});
    }
    if (request.method == "GET" || request.method == "HEAD") {
        // A cache that revalidates loses nothing by a full response.
        if (header == "if-none-match" || header == "if-modified-since") return true;
        return is_one_of(operation, {"GetObject", "HeadObject", "GetObjectAttributes", "GetObjectAcl",
                                     "GetObjectTagging", "GetObjectRetention", "GetObjectLegalHold"});
    }
    if (operation == "DeleteObject") return header == "if-match";
    return is_one_of(operation, {"PutObject", "CopyObject", "CompleteMultipartUpload"}) &&
           (header == "if-match" || header == "if-none-match");
}

}  // namespace

void check_conditions(const Request& request, std::string_view operation) {
    for (const auto& [name, value] : request.headers) {
        if (!is_condition(name)) continue;
        if (!is_evaluated(name, request, operation)) {
            fail(kNotImplemented, str_cat(operation, " does not support the condition ", url_encode(name), "."),
                 error_field("Header", name));
        }
        // RFC 9110 requires reads to ignore an invalid date, but a copy would overwrite an object.
        if (name.starts_with("x-amz-") && name.ends_with("-since") && !parse_http_time(value)) {
            fail(kInvalidArgument, str_cat(name, " must be an HTTP date."), argument_fields(name, value));
        }
    }
}

}  // namespace sandstore::s3

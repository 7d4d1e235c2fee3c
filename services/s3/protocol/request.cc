#include "services/s3/protocol/request.h"

#include <algorithm>

#include "actors/objects/bucket_name.h"
#include "actors/objects/object_keys.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr ErrorCode kInvalidUri{400, "InvalidURI"};

bool is_among(std::string_view words, std::string_view name) {
    return name.find(' ') == std::string_view::npos && words.find(str_cat(" ", name, " ")) != std::string_view::npos;
}

// Clients send these with no value, too.
bool is_parameter(std::string_view name) {
    return name.starts_with("response-") || lower_case(name).starts_with("x-") ||
           is_among(
               " bucket-region continuation-token delimiter encoding-type fetch-owner key-marker list-type marker "
               "max-buckets max-keys max-parts max-uploads part-number-marker partNumber prefix start-after "
               "upload-id-marker version-id-marker versionId ",
               name);
}

}  // namespace

bool is_subresource(std::string_view name) {
    return is_among(
        " accelerate acl analytics attributes batch consistency cors delete encryption intelligent-tiering inventory "
        "legal-hold lifecycle location logging metrics notification object-lock ownershipControls policy "
        "policyStatus publicAccessBlock renameObject replication requestPayment restore retention select "
        "session tagging torrent uploadId uploads versioning versions website ",
        name);
}

Request Request::parse(std::string method, std::string_view target, Fields headers, std::string_view domain) {
    if (!target.starts_with('/')) fail(kInvalidUri, "The path must begin with a slash.");
    Request request;
    request.method = std::move(method);
    request.headers = std::move(headers);
    request.path = take_until(&target, "?");
    for (std::string_view pair : list_in(target, "&")) {
        const std::string name = url_decode(take_until(&pair, "="));
        const auto [added, is_new] = request.query.emplace(name, url_decode(pair));
        if (!is_new)
            fail(kInvalidArgument, str_cat("The parameter ", url_encode(name), " is specified more than once."));
        if (!is_utf8(added->second)) fail(kInvalidUri, "A query parameter is not valid UTF-8.");
    }
    std::string_view host = request.header("host");
    host = take_until(&host, ":");
    request.is_virtual_host = !domain.empty() && host.ends_with(str_cat(".", domain));
    std::string_view rest = std::string_view(request.path).substr(1);
    request.bucket = request.is_virtual_host ? std::string(host.substr(0, host.size() - domain.size() - 1))
                                             : url_decode(take_until(&rest, "/"));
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
        if (!is_subresource(name) && (!value.empty() || is_parameter(name))) continue;
        if (!found.empty())
            fail(kInvalidArgument,
                 str_cat("Conflicting query string parameters: ", url_encode(found), ", ", url_encode(name)));
        found = name;
    }
    return found;
}

bool is_bucket_name(std::string_view name) {
    return is_valid_bucket_name(name);
}

void check_key(std::string_view key) {
    if (key.empty()) fail(kInvalidArgument, "The object key must not be empty.");
    if (key.size() > kObjectKeyBytesMax)
        fail({400, "KeyTooLongError"},
             str_cat("The object key is too long (", key.size(), " bytes, limit ", kObjectKeyBytesMax, ")."));
    if (!is_utf8(key)) fail(kInvalidUri, "The object key is not valid UTF-8.");
}

}  // namespace sandstore::s3

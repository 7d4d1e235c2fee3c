#include "services/s3/protocol/url_wish.h"

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/signature.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kExpiresS = 3600;

std::string text_of(const Json::Value& value) {
    if (!value.isString()) fail(kInvalidArgument, "method, bucket, key and the values of query must be strings");
    return value.asString();
}

}  // namespace

UrlWish url_wish_in(const std::string& document, std::string host) {
    std::string error;
    Json::Value wanted = parse_json(document, &error).value_or(Json::Value());
    if (!wanted.isObject()) fail(kInvalidArgument, "expected a JSON object. " + error);
    const auto take = [&wanted](const char* name, Json::Value value) {
        wanted.removeMember(name, &value);
        return value;
    };
    Request request;
    request.method = text_of(take("method", "GET"));
    request.bucket = text_of(take("bucket", ""));
    request.key = text_of(take("key", ""));
    request.path = str_cat("/", request.bucket, "/", url_encode(request.key, true));
    request.headers["host"] = std::move(host);
    const Json::Value expires = take("expires_s", kExpiresS);
    const Json::Value query = take("query", Json::objectValue);
    if (!wanted.empty() || !is_bucket_name(request.bucket) || !query.isObject() || !expires.isUInt() ||
        expires.asUInt() == 0 || expires.asUInt() > kExpiresMaxS) {
        fail(kInvalidArgument, "expected bucket, and optionally key, method, query and expires_s (1 to 604800)");
    }
    if (request.method != "GET" && request.method != "HEAD" && request.method != "PUT" && request.method != "DELETE") {
        fail(kInvalidArgument, "method must be GET, HEAD, PUT or DELETE");
    }
    for (const std::string& name : query.getMemberNames()) request.query[name] = text_of(query[name]);
    return {std::move(request), expires.asUInt()};
}

}  // namespace sandstore::s3

// Which buckets there are and how large, and URLs for all the rest: the page uses S3 like any other client.
#include "runtime/text.h"
#include "services/api/calls.h"
#include "services/s3/protocol/words.h"

namespace sandstore::api {
namespace {

constexpr uint64_t kCountingUs = 3'000'000;
constexpr uint32_t kCountedAtOnce = 2000;
constexpr uint64_t kExpiresS = 3600;

Json::Value json_of(const pb::Bucket& bucket) {
    Json::Value json;
    json["name"] = bucket.name();
    json["created_at_ms"] = bucket.created_us() / 1000;
    json["versioning"] = bucket.versioning() == pb::VERSIONING_ENABLED;
    return json;
}

s3::Credential credential_of(const Call& call) {
    const s3::GatewayOptions& options = call.api.options;
    if (options.keeper) {
        Guest guest(call.request.remote, call.request.secure);
        guest.access_key = call.access_key;
        if (const auto secret = options.keeper->secret_of(guest)) return {call.access_key, *secret, options.region};
    } else if (options.root && same_secret(call.request.head.authorization,
                                           str_cat("Bearer ", options.root->id, ":", options.root->secret))) {
        return {options.root->id, options.root->secret, options.region};
    }
    s3::fail({401, "Unauthorized"}, "this needs an access key of S3: Authorization: Bearer KEY:SECRET");
}

std::string text_of(const Json::Value& value) {
    if (!value.isString()) s3::fail(s3::kInvalidArgument, "method, bucket, key and the values of query are strings");
    return value.asString();
}

}  // namespace

Answer get_buckets(Call& call) {
    const std::vector<s3::BucketPointer> buckets = co_await call.api.store.buckets().list();
    Json::Value json(Json::arrayValue);
    for (const s3::BucketPointer& bucket : buckets) {
        if (!bucket->settings.deleted()) json.append(json_of(bucket->settings));
    }
    co_return json;
}

Answer get_bucket(Call& call) {
    const uint64_t until_us = call.router.now_us() + kCountingUs;
    const s3::BucketPointer bucket = co_await call.api.store.buckets().find(call.name);
    s3::ObjectStore::List list;
    list.set_kind(s3::ObjectStore::List::VERSIONS);
    list.set_limit(kCountedAtOnce);
    uint64_t objects = 0, bytes = 0, noncurrent_bytes = 0;
    pb::ObjectsRead page;
    do {
        page = co_await call.api.store.list(bucket, page.next(), list);
        for (const pb::ObjectEntry& entry : page.entries()) {
            objects += entry.latest() && !entry.object().marker();
            (entry.latest() ? bytes : noncurrent_bytes) += entry.object().size();
        }
    } while (!page.next().empty() && call.router.now_us() < until_us);
    Json::Value json = json_of(bucket->settings);
    json["objects"] = objects;
    json["bytes"] = bytes;
    json["noncurrent_bytes"] = noncurrent_bytes;
    json["complete"] = page.next().empty();
    co_return json;
}

Answer presign(Call& call) {
    const std::string origin = call.api.s3_origin(call.request);
    if (origin.empty()) s3::fail(kConflict, "this node serves no S3: see --s3-listen");
    const s3::Credential who = credential_of(call);
    std::string error;
    Json::Value wanted = parse_json(call.request.body, &error).value_or(Json::Value());
    if (!wanted.isObject()) s3::fail(s3::kInvalidArgument, "expected a JSON object. " + error);
    const auto take = [&wanted](const char* name, Json::Value value) {
        wanted.removeMember(name, &value);
        return value;
    };
    s3::Request request;
    request.method = text_of(take("method", "GET"));
    request.bucket = text_of(take("bucket", ""));
    request.path = str_cat("/", request.bucket, "/", s3::url_encode(text_of(take("key", "")), true));
    request.headers["host"] = origin.substr(origin.find("//") + 2);
    const Json::Value expires = take("expires_s", kExpiresS);
    const Json::Value query = take("query", Json::objectValue);
    if (!wanted.empty() || !s3::is_bucket_name(request.bucket) || !query.isObject() || !expires.isUInt() ||
        expires.asUInt() == 0 || expires.asUInt() > s3::kExpiresMaxS) {
        s3::fail(s3::kInvalidArgument, "it takes a bucket, and maybe key, method, query and expires_s (1 to 604800)");
    }
    if (request.method != "GET" && request.method != "HEAD" && request.method != "PUT" && request.method != "DELETE") {
        s3::fail(s3::kInvalidArgument, "the method is GET, HEAD, PUT or DELETE");
    }
    for (const std::string& name : query.getMemberNames()) request.query[name] = text_of(query[name]);
    Json::Value json;
    json["url"] = origin + s3::presign(request, expires.asUInt(), who, call.router.wall_us());
    co_return json;
}

}  // namespace sandstore::api

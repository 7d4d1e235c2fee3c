// Which buckets there are and how large, and URLs for all the rest: the page uses S3 like any other client.
#include "runtime/text.h"
#include "services/api/calls.h"
#include "services/s3/bucket_usage.h"
#include "services/s3/protocol/url_wish.h"
#include "services/s3/protocol/words.h"

namespace sandstore::api {
namespace {

constexpr uint64_t kCountingUs = 3'000'000;
constexpr uint32_t kCountedAtOnce = 2000;
constexpr uint32_t kUsagePageMax = 1000;

Json::Value json_of(const pb::Bucket& bucket) {
    Json::Value json;
    json["name"] = bucket.name();
    json["created_at_ms"] = bucket.created_us() / 1000;
    json["versioning"] = bucket.versioning() == pb::VERSIONING_ENABLED;
    return json;
}

Json::Value json_of(const s3::ReportedUsage& usage, const s3::RequestCounts& counts) {
    Json::Value json;
    json["name"] = usage.bucket->settings.name();
    json["bytes"] = usage.used ? usage.used->bytes() : Json::Value();
    json["objects"] = usage.used ? usage.used->objects() : Json::Value();
    json["upload_bytes"] = usage.used ? usage.used->part_bytes() : Json::Value();
    json["bytes_max"] = usage.bytes_max;
    json["objects_max"] = usage.objects_max;
    json["requests"] = counts.requests();
    json["client_errors"] = counts.client_errors();
    json["server_errors"] = counts.server_errors();
    json["received_bytes"] = counts.received_bytes();
    json["sent_bytes"] = counts.sent_bytes();
    return json;
}

s3::Credential credential_of(const Call& call) {
    const s3::GatewayOptions& options = call.api.options;
    if (options.keeper) {
        if (const auto secret = options.keeper->secret_of(call.permit.guest))
            return {std::string(key_id_of(call.access_key)), *secret, options.region};
    } else if (!call.access_key.empty()) {
        return {options.root->id, options.root->secret, options.region};
    }
    s3::fail({401, "Unauthorized"}, "this request requires an S3 access key: send Authorization: Bearer KEY:SECRET");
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

Answer get_usage(Call& call) {
    std::string after;
    uint32_t limit = kUsagePageMax;
    for (std::string_view value : s3::list_in(call.exchange.head().query(), "&")) {
        const std::string_view name = s3::take_until(&value, "=");
        if (name != "after" && name != "limit") s3::fail(s3::kInvalidArgument, "the parameters are after and limit");
        if (name == "after") after = s3::form_decode(value);
        if (name == "limit") limit = static_cast<uint32_t>(s3::number_argument(name, value, 1, kUsagePageMax));
    }
    s3::Buckets& buckets = call.api.store.buckets();
    const std::vector<s3::BucketPointer> page = co_await buckets.list_page("", after, limit, nullptr);
    const s3::ClusterTraffic traffic = co_await s3::read_cluster_traffic(call.router);
    if (traffic.leader.empty()) s3::fail(s3::kUnavailable, "the cluster has no leader, or it runs an earlier release");
    const std::vector<s3::ReportedUsage> found = co_await s3::read_reported_usage(call.router, traffic.leader, page);
    Json::Value json;
    json["buckets"] = json["uncounted_nodes"] = Json::arrayValue;
    for (const s3::ReportedUsage& usage : found) json["buckets"].append(json_of(usage, traffic.of(*usage.bucket)));
    for (const std::string& node : traffic.uncounted_nodes) json["uncounted_nodes"].append(node);
    json["next"] = Json::nullValue;
    if (page.empty()) co_return json;
    const std::string& last = page.back()->settings.name();
    const std::vector<s3::BucketPointer> more = co_await buckets.list_page("", last, 1, nullptr);
    if (!more.empty()) json["next"] = last;
    co_return json;
}

Answer presign(Call& call) {
    const std::string origin = call.api.s3_origin(call.exchange);
    if (origin.empty()) s3::fail(kConflict, "S3 is not enabled on this node: set --s3-listen");
    const s3::Credential who = credential_of(call);
    s3::UrlWish wish = s3::url_wish_in(call.body, origin.substr(origin.find("//") + 2));
    std::string ignored;
    if (const Account* account =
            call.permit.keeper ? call.permit.keeper->account_of(call.permit.guest, &ignored) : nullptr) {
        const uint64_t left_us = account->expires_us - std::min(account->expires_us, call.router.wall_us());
        wish.expires_s = std::min(wish.expires_s, left_us / 1'000'000 + 1);
    }
    if (is_session_token(call.access_key)) wish.request.query["X-Amz-Security-Token"] = call.access_key;
    // Only the console's own page gets this far with an Origin header, because the call needs X-CSRF-Token.
    const auto from_page = wish.request.query.find(s3::kFromPage);
    if (from_page != wish.request.query.end()) {
        const RequestHead& head = call.exchange.head();
        const std::string own = str_cat(call.exchange.is_secure() ? "https://" : "http://", head.header("host"));
        const std::string_view page = head.header("origin");
        from_page->second = s3::console_token(call.api.options, page.starts_with("http") ? page : own);
    }
    Json::Value json;
    json["url"] = origin + s3::presign(wish.request, wish.expires_s, who, call.router.wall_us());
    co_return json;
}

}  // namespace sandstore::api

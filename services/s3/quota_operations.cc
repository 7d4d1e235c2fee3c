// GET and PUT /BUCKET?quota, an extension (docs/guides/s3.md).
#include "runtime/flags.h"
#include "services/s3/operations.h"
#include "services/s3/setting_condition.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kQuotaLimitMax = 999'999'999'999'999'999;  // As for directories.

// A quota restrains the bucket's own users. So the permission must come from a user policy that covers every bucket.
bool has_cluster_permission(Call& call, std::string_view action) {
    const std::string name = std::exchange(call.request.bucket, "");
    const bool covers_all = call.has_right(action, nullptr, "");
    call.request.bucket = name;
    return call.has_right(action, nullptr, "") && covers_all;
}

std::optional<uint64_t> quota_limit_in(const Element& element) {
    if (!element) return std::nullopt;
    const std::optional<uint64_t> bytes = element.name == "MaxBytes" ? parse_size(element.text) : std::nullopt;
    return number_argument(element.name, bytes ? str_cat(*bytes) : element.text, 0, kQuotaLimitMax);
}

std::string quota_text(uint64_t bytes, uint64_t objects) {
    return bytes == 0 && objects == 0 ? "" : str_cat(bytes, " ", objects);
}

Task<BucketQuotas::Usage> read_complete_usage(Call& call) {
    const BucketQuotas::Usage usage = co_await call.store.quotas().usage(call.bucket);
    if (!usage.is_complete) fail(kNotImplemented, "Bucket quotas are not available until all nodes are upgraded.");
    co_return usage;
}

}  // namespace

Task<> get_bucket_quota(Call& call) {
    if (!has_cluster_permission(call, "cluster:GetQuota")) call.demand_right("s3:ListBucket");
    const pb::ObjectUsage limit = co_await call.store.quotas().limit(call.bucket);
    const BucketQuotas::Usage usage = co_await read_complete_usage(call);
    call.add_header("ETag", setting_etag(quota_text(limit.bytes(), limit.objects())));
    XmlWriter xml("BucketQuota");
    xml.add("MaxBytes", limit.bytes()).add("MaxObjects", limit.objects());
    xml.add("Bytes", usage.used.bytes()).add("Objects", usage.used.objects());
    xml.add("UploadBytes", usage.used.part_bytes());
    if (call.request.header("x-sandstore-requests") == "true") {
        const ClusterTraffic* traffic = co_await call.gateway().traffic().of_cluster();
        const RequestCounts& counts = traffic->of(*call.bucket);
        xml.add("Requests", counts.requests());
        xml.add("ClientErrors", counts.client_errors()).add("ServerErrors", counts.server_errors());
        xml.add("ReceivedBytes", counts.received_bytes()).add("SentBytes", counts.sent_bytes());
        xml.add("UncountedNodes", uint64_t{traffic->uncounted_nodes.size()});
    }
    co_await call.answer_document(xml.finish());
}

Task<> put_bucket_quota(Call& call) {
    if (!has_cluster_permission(call, "cluster:SetQuota")) call.deny();
    const std::string document = co_await call.read_document();
    const Element quota = Element::parse(document, "BucketQuota");
    quota.allow_only({"MaxBytes", "MaxObjects"});
    const std::optional<uint64_t> bytes = quota_limit_in(quota["MaxBytes"]);
    const std::optional<uint64_t> objects = quota_limit_in(quota["MaxObjects"]);
    if (!bytes && !objects) fail(kMalformedXml, "A BucketQuota must contain MaxBytes or MaxObjects.");
    if (bytes.value_or(0) != 0 || objects.value_or(0) != 0) {
        const uint64_t version = co_await call.store.name_version(call.bucket, "quota");
        if (version == 0)
            fail(kNotImplemented, "Bucket quotas require feature level 11. Run `sandstore cluster raise-features`.");
    }
    std::optional<pb::FileCondition> expected;
    if (call.request.headers.contains(kSettingMatch)) {
        const pb::FileCondition unchanged = co_await call.store.quotas().current_limit(call.bucket);
        check_setting_condition(call.request, quota_text(unchanged.quota_bytes(), unchanged.quota_inodes()));
        const bool is_supported = co_await call.store.directories().has_level(feature::kFileConditions);
        if (is_supported) expected = unchanged;
    }
    co_await call.store.quotas().set_limit(call.bucket, bytes, objects, std::move(expected));
    co_await call.answer(kOk);
}

}  // namespace sandstore::s3

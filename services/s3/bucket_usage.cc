#include "services/s3/bucket_usage.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <tuple>
#include <utility>

#include "actors/objects/object_keys.h"
#include "actors/objects/object_quota.h"
#include "runtime/metrics.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kTrafficReportUs = 1'000'000;
constexpr uint64_t kUsageRoundUs = 5'000'000;
constexpr uint32_t kBucketsPerUsageRound = 100;
constexpr double kNearQuota = 0.75;  // From here on a bucket gets its series before any larger one, for the alert.

double quota_fill(const ReportedUsage& usage) {
    const auto part = [](uint64_t used, uint64_t most) {
        return most == 0 ? 0 : static_cast<double>(used) / static_cast<double>(most);
    };
    if (!usage.used) return 0;
    return std::max(part(usage.used->bytes(), usage.bytes_max), part(usage.used->objects(), usage.objects_max));
}

// As Buckets::list_page(), perhaps without policies. Even a stale read wakes the group, so a node that has a replica
// asks its state machine directly.
Task<std::vector<BucketPointer>> peek_at_buckets(ObjectStore& store, std::string after, uint32_t limit) {
    Router& router = store.router();
    const cluster::Location found = co_await router.locate(kBucketsTable, cluster::GroupClient::Order::kRead);
    std::vector<BucketPointer> page;
    if (!found.group) co_return page;
    if (!found.group->is_local()) {
        Reading stale{pb::CONSISTENCY_ONE};
        page = co_await store.buckets().list_page("", after, limit, &stale);
        co_return page;
    }
    Message query;
    query->mutable_query()->mutable_read_rows()->mutable_range()->set_from(after + '\0');
    query->mutable_query()->mutable_read_rows()->set_limit(limit);
    const Message reply =
        co_await router.ask_node("", pb::ACTOR_STATE_MACHINE, found.group->record().id(), std::move(query));
    demand(status_of(reply));
    for (const pb::TableRow& row : reply->query_result().rows().rows()) {
        auto bucket = std::make_shared<Bucket>();
        // The mark of a restore is not a bucket.
        if (!bucket->settings.ParseFromString(row.value()) || bucket->settings.name() != row.key())
            bucket->settings.set_deleted(true);
        bucket->settings.set_name(row.key());
        page.emplace_back(std::move(bucket));
    }
    co_return page;
}

}  // namespace

Task<std::vector<ReportedUsage>> read_reported_usage(Router& router, std::string leader,
                                                     std::vector<BucketPointer> buckets) {
    std::erase_if(buckets, [](const BucketPointer& bucket) { return bucket->settings.deleted(); });
    std::vector<ReportedUsage> all;
    if (buckets.empty()) co_return all;
    Message question;
    for (const BucketPointer& bucket : buckets)
        question->mutable_table_usage()->add_tables()->set_name(bucket->table());
    const Message sums = co_await router.ask_node(leader, pb::ACTOR_BALANCER, 0, std::move(question));
    if (!sums->has_table_usage()) demand(status_of(sums));
    if (std::cmp_not_equal(sums->table_usage().tables_size(), buckets.size()))
        fail(kUnavailable, "The leader of the root Raft group has not reported the sizes of the buckets.");
    auto table = sums->table_usage().tables().begin();
    for (const BucketPointer& bucket : buckets) {
        const pb::TableUsage::Table& sum = *table++;
        Message query;
        query->mutable_query()->set_stale(true);
        *query->mutable_query()->mutable_stat_file_system()->mutable_at() = quota_directory(*bucket);
        const Message reply = co_await router.ask_node(leader, pb::ACTOR_FILES, 0, std::move(query));
        const pb::StatusCode code = status_of(reply).code();
        if (code != pb::STATUS_ENOENT && code != pb::STATUS_ESTALE) demand(status_of(reply));
        const pb::QueryResult& result = reply->query_result();
        const pb::Quota& quota = result.quotas().empty() ? pb::Quota::default_instance() : result.quotas(0);
        ReportedUsage usage{bucket, std::nullopt, quota.bytes_max(), quota.inodes_max()};
        if (sum.has_usage()) usage.used = sum.usage();
        if (usage.used && bucket->is_directory()) {
            usage.used->set_bytes(usage.used->bytes() + quota.bytes());
            usage.used->set_objects(usage.used->objects() + quota.inodes());
        }
        all.push_back(std::move(usage));
    }
    co_return all;
}

BucketMetrics::BucketMetrics(ObjectStore& store, BucketTraffic& traffic) : store_(store), traffic_(traffic) {
    store_.router().world().dispatcher.metrics().before_render([this] {
        traffic_.publish();
        publish_sizes();
    });
}

bool BucketMetrics::is_leader() const {
    return store_.router().world().dispatcher.metrics().gauge_total("sandstore_raft_is_leader") > 0;
}

Task<> BucketMetrics::keep_reporting() {
    while (true) {
        co_await store_.router().sleep(kTrafficReportUs);
        traffic_.report();
    }
}

Task<> BucketMetrics::keep_reading() {
    while (true) {
        co_await store_.router().sleep(kUsageRoundUs);
        traffic_.rank();
        if (!is_leader()) sizes_.clear();
        if (!is_leader() && traffic_.is_empty()) continue;
        try {
            co_await read_next_buckets();
        } catch (const Error&) {
            // Health names the cause: no replica of the table of buckets responds, or the leader has changed.
            for (auto& [name, usage] : sizes_) usage.used.reset();
        }
    }
}

Task<> BucketMetrics::read_next_buckets() {
    Router& router = store_.router();
    for (size_t left = kBucketsPerUsageRound; left > 0;) {
        const uint64_t listed_us = router.now_us();
        const std::vector<BucketPointer> page = co_await peek_at_buckets(store_, after_, static_cast<uint32_t>(left));
        traffic_.keep_listed(after_, page, listed_us);
        std::vector<ReportedUsage> found;
        if (is_leader()) found = co_await read_reported_usage(router, "", page);
        const std::string last = page.empty() ? "" : page.back()->settings.name();
        sizes_.erase(sizes_.upper_bound(after_), page.empty() ? sizes_.end() : sizes_.upper_bound(last));
        for (ReportedUsage& usage : found) {
            const BucketPointer bucket = std::exchange(usage.bucket, nullptr);
            sizes_[bucket->settings.name()] = std::move(usage);
        }
        after_ = last;
        left = page.empty() ? 0 : left - std::min(left, page.size());
    }
}

void BucketMetrics::publish_sizes() {
    struct Family {
        const char* name;
        const char* help;
    };
    constexpr Family kBytes{"sandstore_s3_bucket_bytes", "On the leader: size of a bucket's objects and versions."};
    constexpr Family kObjects{"sandstore_s3_bucket_objects", "On the leader: objects and versions in a bucket."};
    constexpr Family kUploads{"sandstore_s3_bucket_upload_bytes", "On the leader: parts of unfinished uploads."};
    constexpr Family kBytesMax{"sandstore_s3_bucket_quota_bytes", "On the leader: a bucket's size limit."};
    constexpr Family kObjectsMax{"sandstore_s3_bucket_quota_objects", "On the leader: a bucket's object limit."};
    MetricsRegistry& metrics = store_.router().world().dispatcher.metrics();
    for (const Family& family : {kBytes, kObjects, kUploads, kBytesMax, kObjectsMax}) metrics.clear(family.name);
    if (!is_leader()) return;
    const auto add_series = [&](const std::string& label, const ReportedUsage& usage) {
        const auto set = [&](const Family& family, uint64_t value, bool is_known) {
            metrics.gauge(family.name, family.help, {{"bucket", label}}).set_count(value, is_known);
        };
        const pb::ObjectUsage& used = usage.used ? *usage.used : pb::ObjectUsage::default_instance();
        set(kBytes, used.bytes(), usage.used.has_value());
        set(kObjects, used.objects(), usage.used.has_value());
        set(kUploads, used.part_bytes(), usage.used.has_value());
        if (usage.bytes_max != 0) set(kBytesMax, usage.bytes_max, true);
        if (usage.objects_max != 0) set(kObjectsMax, usage.objects_max, true);
    };
    std::vector<std::tuple<double, uint64_t, const std::string*>> ranked;
    ranked.reserve(sizes_.size());
    for (const auto& [name, usage] : sizes_) {
        const double fill = quota_fill(usage);
        ranked.emplace_back(fill >= kNearQuota ? fill : 0, usage.used ? usage.used->bytes() : 0, &name);
    }
    const auto unlabeled = ranked.begin() + static_cast<ptrdiff_t>(std::min(ranked.size(), kLabeledBucketsMax));
    std::ranges::nth_element(ranked, unlabeled, [](const auto& one, const auto& other) {
        const auto& [fill, bytes, name] = one;
        const auto& [other_fill, other_bytes, other_name] = other;
        return std::tie(other_fill, other_bytes, *name) < std::tie(fill, bytes, *other_name);
    });
    ReportedUsage other{nullptr, pb::ObjectUsage()};
    for (auto at = ranked.begin(); at != ranked.end(); ++at) {
        const std::string& name = *std::get<const std::string*>(*at);
        const ReportedUsage& usage = sizes_.at(name);
        if (at < unlabeled) add_series(bucket_label(name), usage);
        if (at >= unlabeled && !usage.used) other.used.reset();
        if (at >= unlabeled && other.used) other.used = add_usage(*other.used, *usage.used);
    }
    if (unlabeled != ranked.end()) add_series(kOtherBuckets, other);
}

}  // namespace sandstore::s3

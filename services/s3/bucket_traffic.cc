#include "services/s3/bucket_traffic.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "runtime/message_of.h"
#include "runtime/metrics.h"

namespace sandstore::s3 {
namespace {

constexpr double kTrafficDecay = 0.95;
constexpr double kLabelHolderAdvantage = 2;  // So that similar buckets do not take turns.
constexpr uint64_t kClusterTrafficFreshUs = 1'000'000;
constexpr uint64_t kListingLagUs = 2'000'000;  // A stale listing may lack a bucket that was created this recently.

void add_counts(const RequestCounts& more, RequestCounts* sum) {
    sum->set_requests(sum->requests() + more.requests());
    sum->set_client_errors(sum->client_errors() + more.client_errors());
    sum->set_server_errors(sum->server_errors() + more.server_errors());
    sum->set_received_bytes(sum->received_bytes() + more.received_bytes());
    sum->set_sent_bytes(sum->sent_bytes() + more.sent_bytes());
}

}  // namespace

std::string bucket_label(const std::string& name) {
    return name == kOtherBuckets ? name + " (bucket)" : name;
}

const RequestCounts& ClusterTraffic::of(const Bucket& bucket) const {
    const auto found = tables.find(bucket.table());
    return found == tables.end() ? RequestCounts::default_instance() : found->second;
}

Task<ClusterTraffic> read_cluster_traffic(Router& router) {
    Message question;
    question->mutable_cluster_status_request()->set_bucket_traffic(true);
    const Message reply = co_await router.ask_node("", pb::ACTOR_STATUS, 0, std::move(question));
    demand(status_of(reply));
    ClusterTraffic sums;
    for (const pb::NodeStatus& node : reply->cluster_status().nodes()) {
        const bool has_reported = node.up() && node.has_bucket_traffic();
        if (!has_reported && (!node.up() || !node.s3_url().empty())) sums.uncounted_nodes.push_back(node.id());
        if (has_reported && node.id() == reply->cluster_status().leader_id()) sums.leader = node.id();
        for (const RequestCounts& one : node.bucket_traffic().buckets()) add_counts(one, &sums.tables[one.table()]);
    }
    co_return sums;
}

BucketTraffic::Counted* BucketTraffic::find_or_add(const std::string& name, const Bucket* bucket) {
    const auto found = buckets_.find(name);
    if (found != buckets_.end()) {
        if (bucket == nullptr || found->second.id == bucket->settings.id()) return &found->second;
        forget(name);
    }
    if (bucket == nullptr || buckets_.size() == kCountedMax) return nullptr;
    Counted& added = buckets_[name];
    added.id = bucket->settings.id();
    added.total.set_table(bucket->table());
    if (labeled_ < kLabeledBucketsMax) {
        added.series.emplace();
        ++labeled_;
    }
    return &added;
}

void BucketTraffic::count(const std::string& name, const Bucket* bucket, int status, uint64_t received_bytes,
                          uint64_t sent_bytes) {
    RequestCounts one;
    one.set_requests(1);
    one.set_client_errors(status / 100 == 4 ? 1 : 0);
    one.set_server_errors(status / 100 == 5 ? 1 : 0);
    one.set_received_bytes(received_bytes);
    one.set_sent_bytes(sent_bytes);
    Counted* counted = find_or_add(name, bucket);
    add_counts(one, &series_of(counted).requests);
    is_ranked_ = false;
    if (counted == nullptr) return;
    add_counts(one, &counted->total);
    counted->recent += 1;
    if (bucket != nullptr) counted->found_us = router_.now_us();
    is_reported_ = false;
}

void BucketTraffic::count_delete(const Bucket& bucket) {
    ++series_of(find_or_add(bucket.settings.name(), &bucket)).deletes;
}

void BucketTraffic::count_overwrite(const Bucket& bucket) {
    ++series_of(find_or_add(bucket.settings.name(), &bucket)).overwrites;
}

void BucketTraffic::forget(const std::string& name) {
    const auto removed = buckets_.extract(name);
    if (removed.empty()) return;
    if (removed.mapped().series) --labeled_;
    is_ranked_ = false;
}

void BucketTraffic::keep_listed(const std::string& after, const std::vector<BucketPointer>& page, uint64_t listed_us) {
    const auto name_of = [](const BucketPointer& bucket) -> const std::string& { return bucket->settings.name(); };
    for (auto next = buckets_.upper_bound(after); next != buckets_.end();) {
        const auto& [name, counted] = *next++;
        const auto listed = std::ranges::lower_bound(page, name, {}, name_of);
        if (listed == page.end() && !page.empty()) return;
        const bool is_listed = listed != page.end() && (*listed)->settings.id() == counted.id;
        if (is_listed ? (*listed)->settings.deleted() : counted.found_us + kListingLagUs < listed_us) forget(name);
    }
}

void BucketTraffic::rank() {
    if (std::exchange(is_ranked_, true)) return;
    std::vector<std::pair<double, std::string>> busiest;
    busiest.reserve(buckets_.size());
    for (auto& [name, counted] : buckets_) {
        busiest.emplace_back(counted.recent * (counted.series ? kLabelHolderAdvantage : 1), name);
        counted.recent *= kTrafficDecay;
    }
    std::ranges::sort(busiest, std::greater<>());
    for (size_t place = 0; place < busiest.size(); ++place) {
        std::optional<Series>& series = buckets_.at(busiest[place].second).series;
        if (place >= kLabeledBucketsMax) series.reset();
        if (place < kLabeledBucketsMax && !series) series.emplace();
        if (busiest.size() == kCountedMax && place >= kCountedMax - kLabeledBucketsMax)
            buckets_.erase(busiest[place].second);
    }
    labeled_ = std::min(buckets_.size(), kLabeledBucketsMax);
}

void BucketTraffic::report() {
    if (std::exchange(is_reported_, true)) return;
    pb::BucketTraffic all;
    for (const auto& [name, counted] : buckets_) *all.add_buckets() = counted.total;
    router_.world().dispatcher.send(pb::ACTOR_STATUS, message_of(std::move(all)));
}

void BucketTraffic::publish() {
    constexpr const char* kRequests = "sandstore_s3_bucket_requests_total";
    constexpr const char* kErrors = "sandstore_s3_bucket_errors_total";
    constexpr const char* kBytes = "sandstore_s3_bucket_body_bytes_total";
    constexpr const char* kChanges = "sandstore_s3_bucket_object_changes_total";
    MetricsRegistry& metrics = router_.world().dispatcher.metrics();
    for (const char* name : {kRequests, kErrors, kBytes, kChanges}) metrics.clear(name);
    const auto add_series = [&](const std::string& label, const Series& series) {
        const RequestCounts& counts = series.requests;
        const auto errors = [&](const char* code) -> Counter& {
            return metrics.counter(kErrors, "Failed S3 requests by bucket.", {{"bucket", label}, {"code", code}});
        };
        const auto bytes = [&](const char* direction) -> Counter& {
            return metrics.counter(kBytes, "S3 body bytes by bucket.", {{"bucket", label}, {"direction", direction}});
        };
        metrics.counter(kRequests, "S3 requests by bucket.", {{"bucket", label}}).add(counts.requests());
        errors("4xx").add(counts.client_errors());
        errors("5xx").add(counts.server_errors());
        bytes("received").add(counts.received_bytes());
        bytes("sent").add(counts.sent_bytes());
        const auto changes = [&](const char* change) -> Counter& {
            return metrics.counter(kChanges, "Objects that S3 clients have deleted or overwritten, by bucket.",
                                   {{"bucket", label}, {"change", change}});
        };
        changes("delete").add(series.deletes);
        changes("overwrite").add(series.overwrites);
    };
    add_series(kOtherBuckets, other_);
    for (const auto& [name, counted] : buckets_) {
        if (counted.series) add_series(bucket_label(name), *counted.series);
    }
}

Task<const ClusterTraffic*> BucketTraffic::of_cluster() {
    const Mutex::Lock lock = co_await reading_.lock(Deadline(router_, router_.world().timeout_us));
    if (!lock) fail(kUnavailable, "The nodes have not reported their request counts in time.");
    if (router_.now_us() >= cluster_fresh_until_us_) {
        report();
        cluster_ = co_await read_cluster_traffic(router_);
        cluster_fresh_until_us_ = router_.now_us() + kClusterTrafficFreshUs;
    }
    co_return &cluster_;
}

}  // namespace sandstore::s3

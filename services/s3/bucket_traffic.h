// Request counts by bucket: this gateway's own, their metrics, and the sums over all nodes. They are kept in memory,
// and start at 0 with the process. For the event loop.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/async/waiting.h"
#include "services/objects/buckets.h"

namespace sandstore::s3 {

using RequestCounts = pb::BucketTraffic::Bucket;

inline constexpr size_t kLabeledBucketsMax = 100;  // With metric series of their own; the rest share kOtherBuckets.
inline constexpr const char* kOtherBuckets = "other";
std::string bucket_label(const std::string& name);  // The name, unless that is kOtherBuckets.

struct ClusterTraffic {
    std::map<std::string, RequestCounts> tables;
    std::vector<std::string> uncounted_nodes;  // They are down, or serve S3 with an earlier release.
    std::string leader;                        // Of the root group, if it responded and answers TableUsage.

    const RequestCounts& of(const Bucket& bucket) const;
};

// Asks every node for its last report. Throws Error if this node's StatusService does not respond.
Task<ClusterTraffic> read_cluster_traffic(Router& router);

class BucketTraffic {
 public:
    static constexpr size_t kCountedMax = 1000;  // When that many are counted, the least busy make room.

    explicit BucketTraffic(Router& router) : router_(router) {}

    // Counts a request that has ended. `bucket` is null if the request failed before it had found the bucket `name`;
    // only a bucket that was found is ever added.
    void count(const std::string& name, const Bucket* bucket, int status, uint64_t received_bytes, uint64_t sent_bytes);
    // Counts an object that a client has deleted or overwritten. These counts exist only as metrics.
    void count_delete(const Bucket& bucket);
    void count_overwrite(const Bucket& bucket);
    void forget(const std::string& name);  // The bucket does not exist.
    // Forgets the deleted buckets among the names in (after, last of `page`], or all behind `after` if it is empty.
    void keep_listed(const std::string& after, const std::vector<BucketPointer>& page, uint64_t listed_us);
    bool is_empty() const { return buckets_.empty(); }

    void rank();     // Gives the labels to the buckets that were busiest lately. Call it every few seconds.
    void report();   // Sends the counts to this node's StatusService, if they have changed.
    void publish();  // Replaces the metric series.

    // read_cluster_traffic(), at most once a second however many clients ask. The result is valid until the next wait.
    Task<const ClusterTraffic*> of_cluster();

 private:
    struct Series {
        RequestCounts requests;
        uint64_t deletes;
        uint64_t overwrites;
    };
    struct Counted {
        std::string id;
        RequestCounts total;
        std::optional<Series> series;  // Since it got its label.
        double recent = 0;             // Requests, decaying with each rank().
        uint64_t found_us = 0;
    };

    Counted* find_or_add(const std::string& name, const Bucket* bucket);
    Series& series_of(Counted* counted) { return counted != nullptr && counted->series ? *counted->series : other_; }

    Router& router_;
    std::map<std::string, Counted> buckets_;  // By name.
    size_t labeled_ = 0;
    Series other_ = {};
    bool is_reported_ = true;
    bool is_ranked_ = true;
    Mutex reading_;
    ClusterTraffic cluster_;
    uint64_t cluster_fresh_until_us_ = 0;
};

}  // namespace sandstore::s3

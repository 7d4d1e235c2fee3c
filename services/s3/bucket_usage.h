// The sizes and quotas of buckets, read without waking or scanning their ranges, and the metrics by bucket.
// Each range's leader reports its sums to the root group's leader (pb::GroupFigures), so sizes lag by a second or two.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "services/objects/object_store.h"
#include "services/s3/bucket_traffic.h"

namespace sandstore::s3 {

struct ReportedUsage {
    BucketPointer bucket;
    std::optional<pb::ObjectUsage> used;  // Nothing: a range has not reported since it or the leader began.
    uint64_t bytes_max = 0;               // 0, here and below: no quota.
    uint64_t objects_max = 0;
};

// Returns the usage of those `buckets` that are not deleted. Throws Error unless `leader` leads the root group.
Task<std::vector<ReportedUsage>> read_reported_usage(Router& router, std::string leader,
                                                     std::vector<BucketPointer> buckets);

// Keeps the metrics by bucket current. A scrape only renders what the last round has read, and a round reads a fixed
// number of buckets, in rotation. It must outlive the node's last scrape.
class BucketMetrics {
 public:
    // `traffic` must outlive it.
    BucketMetrics(ObjectStore& store, BucketTraffic& traffic);
    BucketMetrics(const BucketMetrics&) = delete;

 private:
    Task<> keep_reporting();
    Task<> keep_reading();
    Task<> read_next_buckets();
    bool is_leader() const;
    void publish_sizes();

    ObjectStore& store_;
    BucketTraffic& traffic_;
    std::string after_;                           // Where the next round continues.
    std::map<std::string, ReportedUsage> sizes_;  // By name, without `bucket`. Only on the root group's leader.
    Task<> reporting_ = keep_reporting();
    Task<> reading_ = keep_reading();
};

}  // namespace sandstore::s3

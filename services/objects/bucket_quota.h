// Bucket quotas, as a gateway sees them. actors/objects/object_quota.h describes the protocol.
//
// The limits are stored as the quota of the bucket's blob directory, so `sandstore quota set` and backups cover them.
// A gateway trusts the limits that it has read for Bucket::fresh_us() and reads ahead, as it does for bucket settings.
// A directory bucket has the quota of the directory that it serves, and its ranges only bound the parts of uploads.
// Everything here throws Error when the cluster does not respond.
#pragma once

#include <memory>

#include "services/objects/buckets.h"

namespace sandstore::s3 {

class BucketQuotas {
 public:
    struct Usage {
        pb::ObjectUsage used;
        pb::ObjectUsage held;     // For writes in progress.
        bool is_complete = true;  // False: a range is led by a node of an earlier release, and is not counted.
    };
    using Sender = std::function<Task<pb::ObjectChanged>(const pb::ChangeObject&)>;

    BucketQuotas(Router& router, Buckets& buckets) : router_(router), buckets_(buckets) {}

    // Returns the bucket's limits; a field that is 0 has none. Parts have a separate allowance of the same size.
    Task<pb::ObjectUsage> limit(BucketPointer bucket);
    // Reads the limits linearizably, and returns the condition under which they are unchanged.
    Task<pb::FileCondition> current_limit(BucketPointer bucket);
    // Starts to refresh the limits of a bucket that was written before, so that a write does not wait for them.
    void read_ahead(const std::string& name);
    // Sets the limits that are given; 0 removes one. Returns when every gateway enforces them. Throws
    // PreconditionFailed if `expected`, a result of current_limit(), no longer holds; that needs feature level 14.
    Task<> set_limit(BucketPointer bucket, std::optional<uint64_t> bytes, std::optional<uint64_t> objects,
                     std::optional<pb::FileCondition> expected);

    // Sums all ranges of the bucket, with one linearizable read of each.
    Task<Usage> usage(BucketPointer bucket);

    // Sends `step` with `send` until it is applied or refused. Throws InsufficientStorage if it would exceed `limit`.
    Task<pb::ObjectChanged> send_within(BucketPointer bucket, pb::ObjectUsage limit, pb::ChangeObject step,
                                        Sender send);

 private:
    struct Known {
        std::string bucket_id;
        pb::At directory;
        pb::ObjectUsage limit;
        pb::Quota own;  // Of that directory.
        uint64_t fresh_us = Buckets::kFreshUs;
        uint64_t fresh_until_us = 0;
        uint64_t used_us = 0;  // Not 0 while keep_fresh() runs.
        bool is_reading_ahead = false;
        std::vector<std::function<void(bool)>> waiters;  // For the end of that read.
    };
    class Hold;

    Task<> read(std::shared_ptr<Known> known);
    Task<> read_and_wake(std::shared_ptr<Known> known);
    Task<> keep_fresh(std::shared_ptr<Known> known);
    Task<> set_attribute(pb::At directory, std::string_view name, uint64_t value,
                         std::optional<pb::FileCondition> expected);
    Task<Usage> usage_between(std::string table, std::string from, std::string to);
    Task<> release_hold(std::string table, pb::ChangeObject release);

    Router& router_;
    Buckets& buckets_;
    std::map<std::string, std::shared_ptr<Known>> known_;  // By bucket name.
    Errands errands_;
};

pb::At quota_directory(const Bucket& bucket);  // The directory whose quota is the bucket's.

// Throws InsufficientStorage with the numbers, unless `growth` can be added to `used`.
void demand_quota(const Bucket& bucket, const pb::ObjectUsage& used, const pb::ObjectUsage& growth,
                  const pb::ObjectUsage& limit);

}  // namespace sandstore::s3

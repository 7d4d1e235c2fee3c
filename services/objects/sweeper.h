// What nobody asks for: lifecycle rules are carried out, blobs that are part of nothing are removed, and so is what is
// left of deleted buckets. The gateways take turns, but nothing depends on that: each step names what it has seen, and
// the range refuses it when that is no longer so. A sweep may end anywhere.
#pragma once

#include "services/objects/object_store.h"

namespace sandstore::s3 {

// Sweeping a bucket wakes its Raft groups. So a gateway sweeps about this many idle buckets per turn, in rotation:
// those in which it has not changed an object and knows of nothing that is due.
inline constexpr uint64_t kIdleBucketsPerTurn = 64;

// Whether the gateway at `place` among `nodes` sweeps an idle bucket, one of `buckets`, in this turn. Each gateway
// reaches every bucket in the end, because the other nodes may not serve S3.
bool is_idle_bucket_due(const Bucket& bucket, uint64_t buckets, uint64_t place, uint64_t nodes, uint64_t turn);

// One complete sweep of a bucket.
Task<> sweep(ObjectStore& store, BucketPointer bucket);
// All buckets, again and again, for as long as the task lives. What fails is logged, and tried in the next turn.
// Only one gateway continues a lifecycle pass beyond `long_pass_entries` (lifecycle_runner.h).
Task<> keep_sweeping(ObjectStore& store, uint64_t long_pass_entries = 100'000);

}  // namespace sandstore::s3

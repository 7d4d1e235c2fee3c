// The requests of a two-way rule to the other site, and how that site serves them. They are ListObjectVersions with
// kPairHeader (services/s3/protocol/pair_headers.h), whose value is one of:
//
//   describe    returns a PeerReport as JSON
//   scan        likewise, after asking the bucket's own two-way rule for a scan
//   list        returns a pb::ObjectsRead with versions and histories, from the row `key-marker` (in hex) on
#pragma once

#include <cstdint>
#include <string>

#include "services/feed/jobs/remote_bucket.h"
#include "services/feed/jobs/replication_state.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

inline constexpr uint32_t kPairListedMax = 256;

// --- The caller. These throw as the tasks of RemoteBucket do, and std::runtime_error if the target is no Sandstore
// cluster that can be paired.
Task<PeerReport> describe_peer(RemoteBucket& peer, bool asks_for_scan = false);
Task<pb::ObjectsRead> list_peer(RemoteBucket& peer, std::string prefix, std::string from_row, uint32_t limit);

// --- The site itself. These throw cluster::Error.
Task<std::string> serve_peer(Site& site, s3::BucketPointer bucket, std::string action, Fields query);  // The body.
Task<pb::ObjectsRead> list_histories(Site& site, s3::BucketPointer bucket, std::string prefix, std::string from_row,
                                     uint32_t limit);
Task<std::string> two_way_rule_of(Site& site, std::string bucket_id);  // Its name. Empty: the bucket has none.
std::string obstacle_to_pairing(const pb::Bucket& bucket);             // Versioning aside. Empty: there is none.

}  // namespace sandstore::feed

// The source of a replication rule, and the detection of loops. Tasks throw cluster::Error.
//
// A place is a cluster with a bucket and prefix or a directory, as hashes of the path's components. So one place
// contains another if it is a prefix of it. ListObjects with kPlacesHeader returns the listed place, and all those that
// its objects are replicated to. A rule whose target names the rule's own source would close a loop. The header's value
// is the caller's own place.
#pragma once

#include "services/feed/jobs/replication_state.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

inline constexpr const char* kPlacesHeader = "x-sandstore-places";
inline constexpr std::string_view kLoopRefusal =
    "the target is the source, or replicates to it; pause or remove the rule in the other direction first";

// Looks up the rule's `source`, s3://BUCKET[/PREFIX] or :/DIRECTORY, and records which one that is now.
Task<> bind_source(Site& site, ReplicationRule* rule);
s3::BucketPointer source_of(const ReplicationRule& rule);  // As recorded, without settings.
Task<bool> source_exists(Site& site, const ReplicationRule& rule);
// Whether every node has started since the job's `progress` was last renewed. Only the target can tell such a restart
// from a rollback of the disks.
Task<bool> may_be_rolled_back(Site& site, const RuleProgress& progress);
uint64_t site_id_of(const ReplicationRule& rule);  // Of its source, as in pb::SiteWrite.
Feed replication_feed(const Site& site, const ReplicationRule& rule);

bool is_replicated(const ReplicationRule& rule, std::string_view key);  // Not the prefix itself, nor a directory.
std::string directory_of_key(const std::string& key);
std::string request_row_of(const std::string& name, const ReplicationRule& rule);
RuleProgress progress_in(const Document& lease, const ReplicationRule& rule);  // None if it is another generation's.
KnownTarget latest_known_target(const ReplicationRule& rule, const RuleProgress& progress);
Task<KnownTarget> read_known_target(Site& site, std::string name, const ReplicationRule& rule);  // The same, as stored.

// Has the removal of a source directory refused in the name of that rule, or with an empty name allowed. Returns false
// if the feature level is too low for that.
Task<bool> guard_source(Site& site, const ReplicationRule& rule, std::string name);
Task<> demand_no_deleting_rule(Site& site, s3::BucketPointer bucket);  // Before the bucket is removed.

// The response headers for a listing that has kPlacesHeader. Places are separated by commas. The other site of a
// pair must not be told its own places, so it gets them without `with_two_way`.
Task<ServiceHeaders> places_of(Site& site, s3::BucketPointer bucket, std::string prefix, ServiceHeaders request,
                               bool with_two_way = true);
bool closes_loop(const ReplicationRule& rule, std::string_view target_places);

}  // namespace sandstore::feed

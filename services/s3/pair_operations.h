// What the S3 server does for paired buckets (docs/design/two-way-replication.md). All of it throws Error.
#pragma once

#include <string>

#include "services/s3/call.h"

namespace sandstore::s3 {

bool is_arrival(const Call& call);  // The other site's rule has sent the request.
// If it has, checks its permission and that it belongs to this bucket's pair, and makes the step an arrival.
void add_arrival(Call& call, pb::ChangeObject* step);

Task<> serve_peer(Call& call);  // ListObjectVersions with kPairHeader.

std::string listed_ancestry(const pb::ObjectVersion& version, const pb::BucketPairing& pairing);  // kPairedElement.

// For a request that changes the versioning or the object lock: the name of the bucket's two-way rule. Otherwise empty.
Task<std::string> rule_guarding_setting(Call& call);
void check_paired_settings(const std::string& rule, const pb::Bucket& changed);

}  // namespace sandstore::s3

// The cluster-wide settings in a backup: the S3 dialect, and the erasure coding of the root directory.
//
// A restore brings back what the backed-up cluster had stored as its setting. Where that cluster had only a default
// that depends on its kind or size, the destination's own default applies.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/root/file_state.h"
#include "client/client.h"
#include "messages/backup.pb.h"
#include "messages/buckets.pb.h"

namespace sandstore {

void save_cluster_settings(const FileState& state, const pb::ClusterStatus& cluster, pb::BackupHeader* header);

// The dialect that the backed-up cluster had stored, or an empty string. `buckets` are the backup's, for a header that
// does not say.
std::string dialect_of_backup(const pb::BackupHeader& header, const std::vector<const pb::Bucket*>& buckets);

// Creates the table of buckets, and reports if new buckets will get another dialect than `dialect`. With `adopts`, a
// cluster that has stored no dialect takes that one.
ClientStatus restore_dialect(Client& client, const std::string& dialect, bool adopts);

// Removes from the backup's root entry an erasure coding that its server had set for its number of drives, and returns
// that. The restored data then inherits the destination's.
std::optional<pb::Coding> drop_default_coding(const pb::BackupHeader& header, pb::BackupEntry* root);

// Prints a notice unless the cluster's root directory has the same coding.
void report_dropped_coding(Client& client, const pb::Coding& dropped);

}  // namespace sandstore

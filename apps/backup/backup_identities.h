// Users, groups, access keys, policies and rate limits in a backup. Secrets are stored under the backup's key instead
// of the cluster key, so that a cluster with another cluster key can use them. IdentityTable::kBytesMax bounds their
// size.
#pragma once

#include <string>

#include "actors/root/file_state.h"
#include "apps/common/backup_services.h"
#include "client/client.h"
#include "messages/backup.pb.h"

namespace sandstore {

// Adds the records to `header`, which must then only be stored encrypted. Throws std::runtime_error.
void save_identities(const FileState& state, const SecretOpener& open_secret, pb::BackupHeader* header);

// Both return an empty string, or why the cluster does not take the records. The first changes nothing. The second
// overwrites nothing, and can be repeated.
std::string check_identities(const ClientOptions& cluster, const pb::BackupHeader& header);
std::string restore_identities(const ClientOptions& cluster, const pb::BackupHeader& header);

}  // namespace sandstore

// The parts of the `backup` commands that need OpenSSL (apps/modules/backup_services.cc). In a build without it there
// are no flags, and the other functions throw. All failures are std::runtime_error.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "apps/common/backup_storage.h"
#include "messages/cluster.pb.h"

namespace sandstore {

std::vector<std::string_view> backup_bucket_flags();

// The cluster that is being backed up, whose own buckets are refused.
struct BackupOrigin {
    pb::ClusterStatus status;
    std::function<bool(const std::string& bucket)> has_bucket;
};

// Opens s3://BUCKET[/PREFIX] at the service that the flags and the AWS_* variables name. `origin` may be null.
std::unique_ptr<BackupStorage> open_backup_bucket(const std::string& address, const BackupOrigin* origin);

// Returns a function that decrypts the secret of an access key with --cluster-key-file.
using SecretOpener =
    std::function<std::string(const std::string& id, const std::string& user, const std::string& sealed)>;
SecretOpener secret_opener_from_flags();

// Returns whether --cluster-key-file or the node's root key decrypts the secret of a replication rule. Returns nothing
// if the command has no cluster key to decide that with, as in a build without OpenSSL.
std::optional<bool> can_open_rule_secret(const std::string& url, const std::string& sealed);

}  // namespace sandstore

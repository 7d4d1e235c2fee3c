// sandstore s3 and sandstore migrate, and what their files share.
#pragma once

#include "apps/s3/place.h"
#include "runtime/flags.h"

namespace sandstore {

class ClusterTree;

int s3_command(int argc, char** argv);

namespace s3 {

using Arguments = std::vector<std::string>;
// Adds the flags of the endpoint, parses, and makes a line and an exit status of what is thrown: 2 of invalid_argument.
int run_command(CommandSpec spec, int argc, char** argv, const std::function<void(Endpoint&, const Arguments&)>& work);
// With a :/PATH among the arguments, --access-key is for the cluster, so the AWS_* variables take precedence here.
Endpoint::Options endpoint_from_flags(bool has_cluster_path = false);
// Likewise, but it never uses the cluster's own S3 service or keys.
Endpoint::Options foreign_endpoint_from_flags();
Place remote_place(const std::string& text, Endpoint& endpoint);
Place bucket_place(const std::string& text, Endpoint& endpoint);  // Without a key.
Place object_place(const std::string& text, Endpoint& endpoint);  // With a key.
void make_bucket(const Place& place);
int stat_command(int argc, char** argv);

// bucket_quota_command.cc
int bucket_quota_command(int argc, char** argv);
int bucket_usage_command(int argc, char** argv);

// bucket_storage_commands.cc
int bucket_redundancy_command(int argc, char** argv);
int bucket_reattach_command(int argc, char** argv);

// dialect_commands.cc
int dialect_command(int argc, char** argv);
int public_command(int argc, char** argv);

// copy_commands.cc
int copy_command(int argc, char** argv);
int move_command(int argc, char** argv);
int sync_command(int argc, char** argv);
int sync_missing_command(int argc, char** argv);  // The same, but it overwrites nothing.
int remove_command(int argc, char** argv);
int migrate_bucket_command(int argc, char** argv, FlagGroup server_flags);  // Its help lists these flags too.
Endpoint::Options source_from_flags(const std::string& url);  // Of `migrate`. An empty `url` is the destination's.
// The buckets at endpoint_from_flags(), for `sandstore cp` and its like. Throws as that function does.
std::unique_ptr<Tree> open_buckets(ClusterTree& cluster, bool has_cluster_path);
void remove_all(const Place& directory);

}  // namespace s3
}  // namespace sandstore

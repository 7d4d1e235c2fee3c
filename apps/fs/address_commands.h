// sandstore cp, sync, ls and rm. Their arguments are addresses: a local path, :/PATH in the cluster, or
// s3://BUCKET/KEY. They run the code of `sandstore s3` if an address is in a bucket, and otherwise that of `sandstore
// fs`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace sandstore {

int cp_command(int argc, char** argv);
int sync_command(int argc, char** argv);
int ls_command(int argc, char** argv);
int rm_command(int argc, char** argv);

bool has_cluster_path(const std::vector<std::string>& addresses);
// Prints one line of `ls`. The name of a directory ends with a slash.
void print_listed(const std::string& name, uint64_t size, uint64_t modified_us);

}  // namespace sandstore

// Describes this host from the directories or URLs of `sandstore server`.
#pragma once

#include <string>
#include <vector>

#include "apps/minio/drives_host.h"
#include "apps/minio/minio_variables.h"

namespace sandstore {

// `variables` must have the listen addresses. With URLs this resolves their names, and if `may_wait`, for a while
// waits for one that does not resolve yet. It does not set DrivesHost::run_node. Throws std::invalid_argument.
DrivesHost describe_server_host(const std::vector<std::string>& arguments, const std::string& metadata_drives,
                                const MinioVariables& variables, bool may_wait);

}  // namespace sandstore

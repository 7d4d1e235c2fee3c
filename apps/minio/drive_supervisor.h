// `sandstore server` on several drives (docs/operations/drives.md): runs a node for each, restarts those that end or
// hang, and passes each client connection to one that is ready. Only the children touch the drives of an existing
// server, so that none can block the supervisor.
#pragma once

#include <string>
#include <vector>

#include "apps/minio/drive_process.h"
#include "runtime/logging.h"

namespace sandstore {

struct SupervisorOptions {
    std::vector<std::string> drives;
    std::vector<std::string> addresses;  // Connections to the first go to all nodes in turn, the others to one node.
    bool has_default_credentials = false;
    LogOptions log;
    RunDrive run;
};

// Returns after SIGTERM or SIGINT. Throws std::runtime_error if the server cannot start.
void supervise_drives(const SupervisorOptions& options);

}  // namespace sandstore

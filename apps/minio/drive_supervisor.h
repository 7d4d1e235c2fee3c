// The process of a host with several drives (docs/operations/drives.md): runs a node for each, restarts those that end
// or hang, and passes each client connection to one that is ready. It carries out the decisions of supervisor_core.h.
// Only the children touch the drives of an existing server, so that none can block the supervisor.
#pragma once

#include <string>
#include <vector>

#include "apps/minio/drives_host.h"
#include "runtime/disk/disk_files.h"

namespace sandstore {

// Returns after SIGTERM or SIGINT. Throws std::runtime_error if the server cannot start.
void supervise_drives(const DrivesHost& host);

// A fixed port could belong to another program, since MinIO's users reserve only two. The socket that is added to
// `reservations` holds the port until a node, which also sets SO_REUSEADDR, listens on it.
HostPort reserve_loopback_port(std::vector<FileDescriptor>* reservations);

}  // namespace sandstore

// The child process for one drive. It reports the drive's contents until the supervisor admits them, and then becomes
// the drive's node. It exits as soon as its link is closed, and so also when the supervisor is killed.
#pragma once

#include <sys/types.h>

#include <functional>
#include <string>
#include <vector>

#include "apps/minio/drive_label.h"
#include "runtime/disk/disk_files.h"

namespace sandstore {

// Runs the node, and returns its exit status.
using RunDrive = std::function<int(const std::string& directory, const DriveLabel& label)>;

struct DriveProcess {
    // Forks, so the caller must have only one thread. Throws std::system_error.
    static DriveProcess start(const std::string& directory, const std::vector<std::string>& addresses,
                              const RunDrive& run);

    pid_t pid = 0;
    FileDescriptor link{-1};               // Carries DriveContents, and then what apps/gateways/drive_link.h lists.
    std::vector<FileDescriptor> channels;  // For the connections to each of `addresses`.
};

}  // namespace sandstore

// The children of the supervisor. Functions fork, so the caller must have only one thread. They throw
// std::system_error.
#pragma once

#include <json/value.h>
#include <sys/types.h>

#include <functional>
#include <string>
#include <vector>

#include "apps/minio/drive_contents.h"
#include "runtime/disk/disk_files.h"

namespace sandstore {

struct DriveProgram {
    std::vector<std::string> addresses;  // Of the ports that the supervisor holds.
    const RootSeal* seal = nullptr;      // As for DriveContents::read().
    // Claims the drive with the supervisor's admission, runs the node, and returns its exit status.
    std::function<int(const std::string& directory, const Json::Value& admission)> run;
    std::function<void()> on_orphaned;  // The supervisor was killed.
};

// The process for one drive. It reports the drive's contents until the supervisor admits them, and then becomes the
// drive's node. It exits as soon as its link is closed, and so also when the supervisor is killed.
struct DriveProcess {
    static DriveProcess start(const std::string& directory, const DriveProgram& program);

    pid_t pid = 0;
    FileDescriptor link{-1};               // Carries DriveContents, and then what apps/gateways/drive_link.h lists.
    FileDescriptor labels{-1};             // For each DriveLabel that the process is to store, at any time.
    std::vector<FileDescriptor> channels;  // For the connections to each of the addresses.
};

// A process for work that blocks. Its result can be read from `output`, until the end of that stream.
struct ErrandProcess {
    static ErrandProcess start(const std::function<std::string()>& work);

    pid_t pid = 0;
    FileDescriptor output{-1};
};

}  // namespace sandstore

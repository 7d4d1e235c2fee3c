// A file system that is mounted by this process: the client library's actor, the MountActor and the kernel's door on
// one event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "apps/common/modules.h"
#include "runtime/logging.h"

namespace sandstore {

struct MountSettings {
    std::vector<std::string> servers;
    std::string subdirectory;          // The directory of the cluster that is mounted; empty: the root.
    std::string directory;             // Absolute.
    std::vector<std::string> options;  // As mount(8) takes them, without those that are said below.
    uint64_t timeout_us = 30'000'000;
    uint64_t wait_us = 0;  // How long to keep trying to reach the cluster before mounting, beyond the first attempt.
    std::string cluster_key_file;  // The mount ends when `sandstore leave` erases it.
    uint64_t remember_us = 60'000'000;
    uint64_t write_bytes_max = uint64_t{64} << 20;
    uint64_t ahead_bytes = uint64_t{8} << 20;
    std::optional<uint32_t> uid;  // Whose everything looks to be. Not given: as the cluster has it.
    std::optional<uint32_t> gid;
    bool read_only = false;
    bool no_access_times = false;
    uint64_t trash_us = 0;  // How long what is removed is kept.
    bool async_close = false;
    bool takes_over = false;  // From the process of a live mount on the directory (handover.h).
    bool guards = true;       // See MountGuard.
    std::string http_listen;  // For metrics; empty: nobody asks.
    // Begins to record what the actors do; null without that, and with a sentence when it cannot.
    std::function<std::unique_ptr<Recording>(Dispatcher&, std::string*)> record;
    LogOptions log;
};

// Mounts, calls `ready`, and serves until the directory is unmounted, SIGTERM or SIGINT comes, or another process takes
// over; all that was written is stored before it returns. What went wrong, as a sentence; or nothing.
// The process ignores SIGPIPE from then on.
std::string run_mount(const MountSettings& settings, const std::function<void()>& ready);

}  // namespace sandstore

// A node's memory limit: the lowest of --memory-limit and what the operating system grants the process. The system's
// limits can change while the node runs, so they are read repeatedly.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "messages/raft.pb.h"
#include "net/event_handle.h"
#include "runtime/actor.h"

namespace sandstore {

struct NodeOptions;

struct AvailableMemory {
    uint64_t bytes = UINT64_MAX;
    std::string source;  // As pb::MemoryStatus::limit_source.

    uint64_t process_bytes() const;  // `bytes` and the program itself.
};

// The lowest memory limit of this process's control group and its ancestors, in cgroup v1 or v2. `root` is put in
// front of /proc and /sys. Nothing: there is no limit, or it cannot be read.
std::optional<uint64_t> cgroup_memory_limit(const std::string& root = "");
// Likewise the lowest CPU quota, rounded up to whole CPUs.
std::optional<uint64_t> cgroup_cpu_limit(const std::string& root = "");

// The CPUs that this process may use, by its affinity mask and its quota. At least 1.
uint32_t usable_cpus();

// The lowest of physical memory, the cgroup's limit and `flag_bytes`, without what the program itself takes.
AvailableMemory machine_memory(std::optional<uint64_t> flag_bytes);

// Sets the memory fields of `limits`. `wanted_bytes` is the flag: absent for the default, 0 for no limit.
void fill_memory_limits(std::optional<uint64_t> wanted_bytes, const AvailableMemory& available,
                        pb::ResourceLimits* limits);

// Gives the limits to the node's memory account and to the ResourceMonitor, at once and whenever they change, and
// reports the account to the StatusService. Loop thread only.
class MemoryLimitWatcher {
 public:
    // `limits` has all fields but those about memory.
    MemoryLimitWatcher(event_base* base, PortHost& host, const NodeOptions& options, pb::ResourceLimits limits);

    // Applies another --state-memory at once. Absent: the default.
    void set_state_memory(std::optional<uint64_t> bytes);

 private:
    void check();
    void report_account();
    AvailableMemory available_memory();

    PortHost& host_;
    const std::optional<uint64_t> flag_bytes_;  // --memory-limit
    std::optional<uint64_t> wanted_bytes_;      // --state-memory
    pb::ResourceLimits limits_;
    const uintptr_t heap_start_;
    AvailableMemory machine_;  // From machine_memory().
    AvailableMemory sent_;
    uint64_t checks_ = 0;
    LoopTimer timer_;
};

}  // namespace sandstore

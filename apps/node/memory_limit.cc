#include "apps/node/memory_limit.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "actors/frontend/resource_monitor.h"
#include "apps/common/node_options.h"
#include "runtime/message_of.h"
#include "runtime/node_memory.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kLimitCheckIntervalUs = 200'000;
constexpr uint64_t kChecksPerCgroupRead = 5;
constexpr uint64_t kMebibyte = uint64_t{1} << 20;
constexpr uint64_t kStarvedAfterUs = 10'000'000;
constexpr uint64_t kBufferAllowanceBytes = 512 * kMebibyte;  // Client buffers and caches, at their default sizes.
constexpr uint64_t kProgramBytes = 16 * kMebibyte;           // Code and stacks.
constexpr uint64_t kIgnoredChangeShare = 32;
constexpr uint64_t kNoCgroupLimitFrom = uint64_t{1} << 62;  // cgroup v1 has no word for "unlimited".

void lower_to(uint64_t bytes, std::string_view source, AvailableMemory* available) {
    if (bytes < available->bytes) *available = {bytes, std::string(source)};
}

uintptr_t heap_end() {
    return reinterpret_cast<uintptr_t>(sbrk(0));
}

// The value of a line like "VmData:   1234 kB" of /proc/self/status, in bytes; 0 if there is none.
uint64_t process_status_bytes(std::string_view name) {
    std::ifstream status("/proc/self/status");
    for (std::string word; status >> word;) {
        uint64_t kibibytes = 0;
        if (word == name && status >> kibibytes) return kibibytes << 10;
    }
    return 0;
}

// The folders of this process's control group and of its ancestors, in cgroup v2 and in v1's `controller`.
// In a container the group's own path may not exist, and the mount point is the group.
std::vector<std::string> cgroup_folders(const std::string& root, std::string_view controller) {
    std::vector<std::string> folders;
    std::ifstream groups(root + "/proc/self/cgroup");
    for (std::string line; std::getline(groups, line);) {  // "0::/path" in v2, "7:memory:/path" in v1.
        const size_t first = line.find(':');
        const size_t second = first == std::string::npos ? first : line.find(':', first + 1);
        if (second == std::string::npos) continue;
        const std::string controllers = str_cat(",", line.substr(first + 1, second - first - 1), ",");
        const bool is_v2 = controllers == ",,";
        if (!is_v2 && controllers.find(str_cat(",", controller, ",")) == std::string::npos) continue;
        for (std::string path = line.substr(second + 1);; path.resize(path.rfind('/'))) {
            folders.push_back(str_cat(root, "/sys/fs/cgroup/", is_v2 ? "" : controller, path, "/"));
            if (path.find('/') == std::string::npos) break;
        }
    }
    return folders;
}

}  // namespace

std::optional<uint64_t> cgroup_memory_limit(const std::string& root) {
    std::optional<uint64_t> lowest;
    for (const std::string& folder : cgroup_folders(root, "memory")) {
        for (const char* file : {"memory.max", "memory.high", "memory.limit_in_bytes"}) {
            uint64_t bytes = 0;
            if (std::ifstream(folder + file) >> bytes && bytes < kNoCgroupLimitFrom)
                lowest = std::min(bytes, lowest.value_or(bytes));
        }
    }
    return lowest;
}

std::optional<uint64_t> cgroup_cpu_limit(const std::string& root) {
    std::optional<uint64_t> lowest;
    for (const std::string& folder : cgroup_folders(root, "cpu")) {
        int64_t quota_us = 0;
        int64_t period_us = 0;
        if (!(std::ifstream(folder + "cpu.max") >> quota_us >> period_us)) {
            std::ifstream(folder + "cpu.cfs_quota_us") >> quota_us;
            std::ifstream(folder + "cpu.cfs_period_us") >> period_us;
        }
        if (quota_us <= 0 || period_us <= 0) continue;
        const auto cpus = static_cast<uint64_t>((quota_us - 1) / period_us + 1);
        lowest = std::min(cpus, lowest.value_or(cpus));
    }
    return lowest;
}

uint32_t usable_cpus() {
    cpu_set_t mask;
    CPU_ZERO(&mask);
    const uint64_t cpus =
        sched_getaffinity(0, sizeof(mask), &mask) == 0 ? CPU_COUNT(&mask) : std::thread::hardware_concurrency();
    return static_cast<uint32_t>(std::max<uint64_t>(1, std::min(cpus, cgroup_cpu_limit().value_or(cpus))));
}

uint64_t AvailableMemory::process_bytes() const {
    return bytes + kProgramBytes;
}

AvailableMemory machine_memory(std::optional<uint64_t> flag_bytes) {
    AvailableMemory memory{static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE)), "physical memory"};
    const auto apply = [&memory](std::optional<uint64_t> limit, std::string_view source) {
        if (limit) lower_to(*limit - std::min(*limit, kProgramBytes), source, &memory);
    };
    apply(flag_bytes, "--memory-limit");
    apply(cgroup_memory_limit(), "cgroup");
    return memory;
}

// The reserve is for buffers, log caches, heap fragmentation and the copies that snapshots and splits make.
void fill_memory_limits(std::optional<uint64_t> wanted_bytes, const AvailableMemory& available,
                        pb::ResourceLimits* limits) {
    const uint64_t reserve = std::min(available.bytes / 2, available.bytes / 4 + kBufferAllowanceBytes);
    const uint64_t limit = wanted_bytes.value_or(std::max(kMebibyte, (available.bytes - reserve) & ~(kMebibyte - 1)));
    const uint64_t ceiling = available.bytes - reserve / 2;
    limits->set_memory_limit_bytes(limit);
    limits->set_memory_limit_source(wanted_bytes ? "--state-memory" : available.source);
    // An operator who allows more than that relies on swap.
    limits->set_memory_ceiling_bytes(limit != 0 && limit < ceiling ? ceiling : 0);
}

MemoryLimitWatcher::MemoryLimitWatcher(event_base* base, PortHost& host, const NodeOptions& options,
                                       pb::ResourceLimits limits)
    : host_(host),
      flag_bytes_(options.memory_limit_bytes),
      wanted_bytes_(options.state_memory_bytes),
      limits_(std::move(limits)),
      heap_start_(heap_end()),
      timer_(base, [this] { check(); }) {
    check();
}

void MemoryLimitWatcher::set_state_memory(std::optional<uint64_t> bytes) {
    wanted_bytes_ = bytes;
    checks_ = 0;  // The first check always sends the limits.
    check();
}

AvailableMemory MemoryLimitWatcher::available_memory() {
    if (checks_ % kChecksPerCgroupRead == 0) machine_ = machine_memory(flag_bytes_);
    AvailableMemory available = machine_;
    // Resource limits also count thread stacks and other mappings. The state lives on the heap, which never shrinks
    // but is reused, so the whole heap is available.
    const auto apply = [&](auto resource, std::string_view counter, std::string_view source) {
        rlimit limit{};
        if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return;
        const uint64_t mapped = process_status_bytes(counter);
        const uint64_t heap = heap_end() - std::min(heap_end(), heap_start_);
        const uint64_t outside_heap = mapped - std::min(mapped, heap);
        lower_to(limit.rlim_cur - std::min<uint64_t>(limit.rlim_cur, outside_heap), source, &available);
    };
    apply(RLIMIT_DATA, "VmData:", "RLIMIT_DATA");
    apply(RLIMIT_AS, "VmSize:", "RLIMIT_AS");
    return available;
}

void MemoryLimitWatcher::report_account() {
    const NodeMemory& memory = node_memory();
    Message message;
    pb::MemoryAccountStatus& account = *message->mutable_memory_status()->mutable_account();
    account.set_used_bytes(memory.used());
    account.set_limit_bytes(memory.limit());
    for (size_t number = 0; number < kMemoryUses; ++number) {
        const auto use = static_cast<MemoryUse>(number);
        pb::MemoryAccountStatus::Share& share = *account.add_shares();
        share.set_use(std::string(name_of(use)));
        share.set_used_bytes(memory.used(use));
        share.set_limit_bytes(memory.share(use));
        share.set_starved(memory.is_starved(use, kStarvedAfterUs));
    }
    message->set_to_actor(pb::ACTOR_STATUS);
    message->set_from_actor(pb::ACTOR_EXTERNAL);
    host_.deliver(std::move(message));
}

void MemoryLimitWatcher::check() {
    timer_.start_us(kLimitCheckIntervalUs);
    if (checks_ % kChecksPerCgroupRead == 1) report_account();
    const AvailableMemory available = available_memory();
    const uint64_t change = std::max(available.bytes, sent_.bytes) - std::min(available.bytes, sent_.bytes);
    if (checks_++ != 0 && change <= available.bytes / kIgnoredChangeShare) return;
    sent_ = available;
    fill_memory_limits(wanted_bytes_, available, &limits_);
    node_memory().set_limit(available.process_bytes());
    const uint64_t state_bytes = limits_.memory_limit_bytes();
    node_memory().set_share(MemoryUse::kState, state_bytes == 0 ? available.bytes : state_bytes);
    node_memory().set_share(MemoryUse::kRaftLogs,
                            state_bytes == 0 ? available.bytes : state_bytes / ResourceMonitor::kLogShareOfLimit);
    Message message = message_of(pb::ResourceLimits(limits_));
    message->set_to_actor(pb::ACTOR_RESOURCES);
    message->set_from_actor(pb::ACTOR_EXTERNAL);
    host_.deliver(std::move(message));
}

}  // namespace sandstore

#include "net/fuse/system_calls.h"

#include <linux/capability.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>

#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int kProcReadsMax = 20;
constexpr std::chrono::microseconds kProcReadPause(250);
constexpr uint64_t kNoAppendFlag = 0x20;  // RWF_NOAPPEND, which older headers lack.
constexpr std::chrono::seconds kPreemptedWaitMax(5);
constexpr std::chrono::microseconds kPreemptedPause(50);
constexpr std::chrono::microseconds kPreemptedPauseMax(5'000);
// Two default periods of a cgroup's CPU limit. This is an estimate: the scheduler can delay a thread for longer.
constexpr std::chrono::milliseconds kHiddenThreadTurn(200);
// Interrupts count as a thread's CPU time, so this is far more than the instructions in question take.
constexpr uint64_t kProgressCpuNs = 500'000;

constexpr uint64_t bit_of_signal(int number) {
    return uint64_t{1} << (number - 1);
}

// By default these are ignored, or stop the process.
constexpr uint64_t kSurvivedSignals = bit_of_signal(SIGCHLD) | bit_of_signal(SIGCONT) | bit_of_signal(SIGURG) |
                                      bit_of_signal(SIGWINCH) | bit_of_signal(SIGSTOP) | bit_of_signal(SIGTSTP) |
                                      bit_of_signal(SIGTTIN) | bit_of_signal(SIGTTOU);

struct SystemCall {
    long number = -1;
    std::array<uint64_t, 6> arguments{};
};

// The /proc of another PID namespace would show other threads under the same numbers.
bool is_in_proc(pid_t thread) {
    static const bool kIsOwnProc = [] {
        std::error_code error;
        return std::filesystem::read_symlink("/proc/self", error) == std::to_string(getpid());
    }();
    return thread != 0 && kIsOwnProc;
}

SystemCall system_call_of(pid_t thread) {
    if (!is_in_proc(thread)) return {};
    for (int attempt = 0; attempt < kProcReadsMax; ++attempt) {
        std::ifstream file(str_cat("/proc/", thread, "/syscall"));
        if (file.peek() != 'r') {
            SystemCall call;
            file >> call.number >> std::hex;
            for (uint64_t& argument : call.arguments) file >> argument;
            return file ? call : SystemCall();
        }
        std::this_thread::sleep_for(kProcReadPause);  // "running": the thread has not gone to sleep yet.
    }
    return {};
}

// Programs take any failure of these calls to mean that there is no such file.
bool may_test_for_file(pid_t thread) {
    switch (system_call_of(thread).number) {
        case -1:
#ifdef SYS_stat
        case SYS_stat:
        case SYS_lstat:
        case SYS_access:
#endif
        case SYS_newfstatat:
        case SYS_statx:
        case SYS_faccessat:
        case SYS_faccessat2:
            return true;
        default:
            return false;
    }
}

// Whether a blocked thread waits for a FUSE file's inode lock, in a system call that stores no name and holds no page.
// If a kernel has other names for these functions, the mount only takes longer to tell that the thread has moved on.
bool waits_for_file_lock(pid_t thread) {
    constexpr std::array<std::string_view, 5> kFunctions = {"fuse_file_write_iter", "fuse_cache_write_iter",
                                                            "fuse_file_llseek", "fuse_fsync", "fuse_flush"};
    std::string function;
    std::ifstream(str_cat("/proc/", thread, "/wchan")) >> function;
    return std::ranges::find(kFunctions, function) != kFunctions.end();
}

struct Scheduling {
    char state = 0;  // As ps(1) shows it. 0: /proc does not tell.
    uint64_t sleeps = 0;
    std::optional<uint64_t> cpu_ns;
};

// /proc/TID/stat has the state and the time, but reading it waits for an execve(2), which may be waiting for this
// process.
Scheduling scheduling_of(pid_t thread) {
    Scheduling found;
    std::ifstream status(str_cat("/proc/", thread, "/status"));
    for (std::string line; std::getline(status, line);) {  // "State:\tR (running)"
        if (line.starts_with("State:")) std::istringstream(line.substr(line.find(':') + 1)) >> found.state;
        if (line.starts_with("voluntary_ctxt_switches:"))
            found.sleeps = std::strtoull(line.c_str() + line.find(':') + 1, nullptr, 10);
    }
    static const bool kHasTimes = [] {  // A kernel can be built without them, or report zeros.
        uint64_t own_ns = 0;
        std::ifstream("/proc/self/schedstat") >> own_ns;
        return own_ns != 0;
    }();
    if (uint64_t cpu_ns = 0; kHasTimes && std::ifstream(str_cat("/proc/", thread, "/schedstat")) >> cpu_ns)
        found.cpu_ns = cpu_ns;
    return found;
}

// /proc/loadavg counts the runnable threads of all namespaces: "0.50 0.40 0.30 3/812 4711".
std::chrono::milliseconds delay_of_hidden_threads() {
    double average = 0;
    long runnable = 0;
    std::ifstream("/proc/loadavg") >> average >> average >> average >> runnable;
    const long cpus = std::max(sysconf(_SC_NPROCESSORS_ONLN), 1L);
    const long turns = std::max((runnable - 1 + cpus - 1) / cpus, 1L);  // Without this thread, rounded up.
    return std::min<std::chrono::milliseconds>(turns * kHiddenThreadTurn, kPreemptedWaitMax);
}

}  // namespace

bool overrides_append(pid_t thread) {
    const SystemCall call = system_call_of(thread);
    return call.number == SYS_pwritev2 && (call.arguments.back() & kNoAppendFlag) != 0;
}

std::optional<bool> has_fatal_signal(pid_t thread) {
    if (!is_in_proc(thread)) return std::nullopt;
    std::ifstream status(str_cat("/proc/", thread, "/status"));
    std::map<std::string, uint64_t> masks;
    for (std::string line; std::getline(status, line);) {  // "SigPnd:\t0000000000000100"
        const size_t colon = line.find(':');
        if (colon != std::string::npos && (line.starts_with("Sig") || line.starts_with("ShdPnd")))
            masks[line.substr(0, colon)] = std::strtoull(line.c_str() + colon + 1, nullptr, 16);
    }
    if (!masks.contains("SigCgt")) return std::nullopt;
    const uint64_t pending = (masks["SigPnd"] | masks["ShdPnd"]) & ~masks["SigBlk"] & ~masks["SigIgn"];
    if ((pending & ~masks["SigCgt"] & ~kSurvivedSignals) != 0) return true;
    return (pending & bit_of_signal(SIGINT)) != 0 && !may_test_for_file(thread);
}

std::optional<pb::KernelCall::Privileges> privileges_of(pid_t thread) {
    if (!is_in_proc(thread)) return std::nullopt;
    std::ifstream status(str_cat("/proc/", thread, "/status"));
    pb::KernelCall::Privileges privileges;
    for (std::string line; std::getline(status, line);) {
        if (line.starts_with("Groups:")) {
            std::istringstream groups(line.substr(line.find(':') + 1));
            for (uint32_t group = 0; groups >> group;) privileges.add_groups(group);
        } else if (line.starts_with("CapEff:")) {  // It follows the groups.
            const uint64_t capabilities = std::strtoull(line.c_str() + line.find(':') + 1, nullptr, 16);
            privileges.set_has_fsetid((capabilities >> CAP_FSETID & 1) != 0);
            return privileges;
        }
    }
    return std::nullopt;
}

pb::ThreadState state_of(pid_t thread) {
    pb::ThreadState state;
    state.set_thread(static_cast<uint32_t>(thread));
    if (!is_in_proc(thread)) return state;
    const Scheduling found = scheduling_of(thread);
    if (found.state == 0 || !found.cpu_ns) {  // With hidepid, /proc does not show the threads of other users.
        if (kill(thread, 0) != 0 && errno == ESRCH) state.set_activity(pb::ThreadState::IDLE);
        return state;
    }
    const bool is_blocked = found.state == 'D' && !waits_for_file_lock(thread);
    state.set_activity(found.state == 'R' ? pb::ThreadState::RUNNING
                       : is_blocked       ? pb::ThreadState::BLOCKED
                                          : pb::ThreadState::IDLE);
    state.set_user_cpu_ms(*found.cpu_ns / 1'000'000);
    return state;
}

void await_preempted_threads(const std::vector<pid_t>& threads, std::chrono::steady_clock::time_point since) {
    std::map<pid_t, Scheduling> runnable;
    bool has_hidden = false;
    for (const pid_t thread : threads) {
        const Scheduling found = is_in_proc(thread) ? scheduling_of(thread) : Scheduling();
        if (found.state == 'R' && found.cpu_ns) {
            runnable.emplace(thread, found);
        } else if (found.state == 'R' || found.state == 0) {
            has_hidden = has_hidden || thread == 0 || kill(thread, 0) == 0 || errno != ESRCH;
        }
    }
    const auto deadline = std::chrono::steady_clock::now() + kPreemptedWaitMax;
    if (has_hidden) std::this_thread::sleep_until(since + delay_of_hidden_threads());
    const auto has_moved_on = [](const auto& entry) {
        const auto& [thread, before] = entry;
        const Scheduling now = scheduling_of(thread);
        return now.state != 'R' || now.sleeps != before.sleeps || !now.cpu_ns ||
               *now.cpu_ns >= before.cpu_ns.value_or(0) + kProgressCpuNs;
    };
    for (auto pause = kPreemptedPause; !runnable.empty() && std::chrono::steady_clock::now() < deadline;
         pause = std::min(pause * 3 / 2, kPreemptedPauseMax)) {
        std::this_thread::sleep_for(pause);
        std::erase_if(runnable, has_moved_on);
    }
}

bool has_no_shared_mapping(pid_t thread, ino_t inode) {
    if (!is_in_proc(thread)) return false;
    std::ifstream maps(str_cat("/proc/", thread, "/maps"));
    const std::string number = str_cat(" ", inode, " ");
    bool has_lines = false;
    for (std::string line; std::getline(maps, line); has_lines = true) {  // "BEGIN-END rw-s OFFSET DEVICE INODE PATH"
        if (line.find("s ") == line.find(' ') + 4 && line.find(number) != std::string::npos) return false;
    }
    return has_lines && !maps.bad();
}

}  // namespace sandstore

#include "net/fuse/system_calls.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>
#include <thread>

#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int kProcReadsMax = 20;
constexpr std::chrono::microseconds kProcReadPause(250);
constexpr uint64_t kNoAppendFlag = 0x20;  // RWF_NOAPPEND, which older headers lack.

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

}  // namespace

bool overrides_append(pid_t thread) {
    const SystemCall call = system_call_of(thread);
    return call.number == SYS_pwritev2 && (call.arguments.back() & kNoAppendFlag) != 0;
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

#include "net/fuse/system_calls.h"

#include <sys/syscall.h>

#include <chrono>
#include <fstream>
#include <set>
#include <string>
#include <thread>

#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int kProcReadsMax = 20;
constexpr std::chrono::microseconds kProcReadPause(250);

const std::set<std::string>& repeating_calls() {
    static const std::set<std::string> kNumbers = [] {
        std::set<std::string> numbers;
        for (const int number : {SYS_openat, SYS_openat2, SYS_newfstatat, SYS_statx, SYS_faccessat, SYS_faccessat2,
                                 SYS_execve, SYS_execveat, SYS_chdir, SYS_readlinkat, SYS_truncate}) {
            numbers.insert(std::to_string(number));
        }
#ifdef SYS_open
        for (const int number : {SYS_open, SYS_creat, SYS_stat, SYS_lstat, SYS_access, SYS_readlink}) {
            numbers.insert(std::to_string(number));
        }
#endif
        return numbers;
    }();
    return kNumbers;
}

}  // namespace

bool repeats_path_walk(pid_t thread) {
    for (int attempt = 0; attempt < kProcReadsMax; ++attempt) {
        std::string number;
        std::ifstream(str_cat("/proc/", thread, "/syscall")) >> number;
        if (number != "running") return repeating_calls().contains(number);
        std::this_thread::sleep_for(kProcReadPause);  // The thread has not gone to sleep yet.
    }
    return false;
}

}  // namespace sandstore

#include "apps/search_readers/confinement.h"

#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/landlock.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <vector>

#include "runtime/disk/disk_files.h"

// Null unless the program has a sanitizer.
extern "C" [[gnu::weak]] void sanitizer_function() asm("__sanitizer_print_stack_trace");

namespace sandstore {
namespace {

// clang-format off
constexpr uint32_t kComputingCalls[] = {
    SYS_read, SYS_write, SYS_writev, SYS_close, SYS_lseek, SYS_fstat, SYS_mmap, SYS_munmap, SYS_mremap, SYS_mprotect,
    SYS_madvise, SYS_brk, SYS_futex, SYS_sched_yield, SYS_getcpu, SYS_getrandom, SYS_clock_gettime, SYS_clock_nanosleep,
    SYS_getpid, SYS_gettid, SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_sigaltstack, SYS_exit_group};
constexpr uint32_t kLoadingCalls[] = {
    SYS_execve, SYS_pread64, SYS_newfstatat, SYS_statx, SYS_faccessat, SYS_readlinkat, SYS_getdents64, SYS_getcwd,
    SYS_getuid, SYS_geteuid, SYS_getgid, SYS_getegid, SYS_set_tid_address, SYS_set_robust_list, SYS_rseq, SYS_uname,
    SYS_dup, SYS_dup3, SYS_sysinfo, SYS_sched_getaffinity,
#ifdef __x86_64__
    SYS_arch_prctl, SYS_access, SYS_readlink, SYS_dup2,
#endif
};
// clang-format on

#if defined(__x86_64__)
constexpr uint32_t kCallArchitecture = AUDIT_ARCH_X86_64;
#elif defined(__aarch64__)
constexpr uint32_t kCallArchitecture = AUDIT_ARCH_AARCH64;
#else
#error "The document readers need amd64 or arm64: build with SEARCH=off"
#endif

void demand_success(long result, const char* what) {
    if (result < 0) throw std::system_error(errno, std::generic_category(), what);
}

void lower_limit(int resource, rlim_t soft, rlim_t hard) {
    rlimit limit = {};
    demand_success(getrlimit(resource, &limit), "getrlimit");
    limit = {std::min(limit.rlim_cur, soft), std::min(limit.rlim_max, hard)};
    demand_success(setrlimit(resource, &limit), "setrlimit");
}

// All other system calls fail with EPERM.
void allow_only_calls(bool loads_program) {
    constexpr sock_filter kAllow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
    constexpr sock_filter kDeny = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM);
    std::vector<sock_filter> code = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, arch)),
                                     BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, kCallArchitecture, 1, 0), kDeny,
                                     BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr))};
    const auto allow = [&](uint32_t call) {
        code.insert(code.end(), {BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1), kAllow});
    };
    const auto allow_without = [&](uint32_t call, uint32_t argument, uint32_t bits) {
        code.insert(code.end(),
                    {BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 4), BPF_STMT(BPF_LD | BPF_W | BPF_ABS, argument),
                     BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, bits, 1, 0), kAllow, kDeny});
    };
    std::ranges::for_each(kComputingCalls, allow);
    if (sanitizer_function != nullptr) allow(SYS_pipe2);  // UBSan probes each vtable by writing it to a pipe.
    if (loads_program) {
        std::ranges::for_each(kLoadingCalls, allow);
        allow_without(SYS_openat, offsetof(seccomp_data, args[2]), O_ACCMODE | O_CREAT | O_TRUNC);
        allow_without(SYS_fcntl, offsetof(seccomp_data, args[1]), ~uint32_t{F_GETFL});  // Later commands send signals.
    }
    code.push_back(kDeny);
    const sock_fprog filter = {static_cast<unsigned short>(code.size()), code.data()};
    // Unlike seccomp(2), prctl is in systemd's set @system-service.
    demand_success(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter), "seccomp");
}

// Landlock also denies access to the memory of other processes through /proc.
void allow_only_program_files(const std::filesystem::path& program) {
    constexpr uint64_t kFileAccess = LANDLOCK_ACCESS_FS_EXECUTE | LANDLOCK_ACCESS_FS_READ_FILE;
    const landlock_ruleset_attr handled = {.handled_access_fs = kFileAccess};
    const FileDescriptor rules(static_cast<int>(syscall(SYS_landlock_create_ruleset, &handled, sizeof(handled), 0)));
    if (!rules.open() && (errno == ENOSYS || errno == EOPNOTSUPP || errno == EPERM)) return;
    demand_success(rules.number(), "Landlock");
    std::vector<std::filesystem::path> paths = {program, "/etc/ld.so.cache", "/etc/fonts", "/var/cache/fontconfig"};
    for (const std::filesystem::path& prefix : {program.parent_path().parent_path(), {"/"}, {"/usr"}, {"/usr/local"}}) {
        for (const char* folder : {"bin", "lib", "lib64", "share/poppler", "share/fonts", "share/fontconfig",
                                   "share/tessdata", "share/tesseract-ocr"})
            paths.push_back(prefix / folder);
    }
    for (const std::filesystem::path& path : paths) {
        const FileDescriptor file(open(path.c_str(), O_PATH | O_CLOEXEC));
        const landlock_path_beneath_attr rule = {kFileAccess, file.number()};
        if (file.open())
            demand_success(syscall(SYS_landlock_add_rule, rules.number(), LANDLOCK_RULE_PATH_BENEATH, &rule, 0),
                           "Landlock");
    }
    demand_success(syscall(SYS_landlock_restrict_self, rules.number(), 0), "Landlock");
}

}  // namespace

void limit_resources(uint64_t memory_bytes) {
    constexpr int kDataField = 6;
    std::ofstream("/proc/self/oom_score_adj") << 1000;
    uint64_t pages = 0;  // A sanitizer has mapped terabytes.
    std::ifstream sizes("/proc/self/statm");
    for (int field = 0; field < kDataField; ++field) sizes >> pages;
    memory_bytes += pages * sysconf(_SC_PAGESIZE);
    lower_limit(RLIMIT_DATA, memory_bytes, memory_bytes);
    lower_limit(RLIMIT_CPU, kReaderCpuSecondsMax, kReaderCpuSecondsMax + 1);
    lower_limit(RLIMIT_CORE, 0, 0);
    demand_success(prctl(PR_SET_PDEATHSIG, SIGKILL), "prctl");
    demand_success(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "prctl");
}

void confine_to_descriptors() {
    allow_only_calls(false);
}

void confine_to_program(const std::string& program) {
    allow_only_program_files(program);
    allow_only_calls(true);
}

}  // namespace sandstore

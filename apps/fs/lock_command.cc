// sandstore lock: runs a program while it holds a lock of the cluster.
#include <fcntl.h>
#include <gflags/gflags.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <vector>

#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/missing_cluster.h"
#include "apps/terminal/units.h"
#include "client/cluster_barrier.h"
#include "client/cluster_lock.h"
#include "runtime/event_runtime.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

DEFINE_uint32(lock_slots, 1, "number of concurrent holders (a semaphore); all users of NAME must give the same number");
DEFINE_uint32(lock_meet, 0,
              "act as a barrier: run the program once this many participants have arrived; 0: act as a lock");
DEFINE_string(lock_wait, "", "how long to wait for the lock; empty: no timeout");

namespace sandstore {

namespace {

// As timeout(1) and others have them: nothing that the program itself is likely to say.
constexpr int kNoLock = 125;
constexpr int kCannotRun = 126;
constexpr int kNotFound = 127;
constexpr int kChildSignalStatus = 128;

constexpr uint64_t kForEverUs = 1ull << 60;
constexpr uint64_t kGraceUs = 10'000'000;  // For a program that is told to end.
constexpr uint64_t kLookUs = 50'000;
constexpr size_t kArgumentsMax = 100'000;

constexpr uint32_t kPartiesMax = 100'000;

const FlagRule kMeetRule("lock_meet", number_between(0, kPartiesMax));
const FlagRule kSlotsRule("lock_slots", number_between(1, ClusterLock::kSlotsMax));

// With a terminal the program shares this process's group, and hears of Ctrl-C and Ctrl-Z by itself. Without one it
// gets a group of its own, so that whatever it starts ends with it.
bool gets_group() {
    static const bool kHasTerminal = [] {
        const int terminal = ::open("/dev/tty", O_RDWR | O_CLOEXEC);
        if (terminal >= 0) ::close(terminal);
        return terminal >= 0;
    }();
    return !kHasTerminal;
}

// The program with all that it has started, as far as a shell has given this command a group of its own.
void signal_all(pid_t child, int number) {
    const bool leads = !gets_group() && getpgrp() == getpid() && number != SIGKILL;
    const pid_t whom = gets_group() ? -child : leads ? 0 : child;
    kill(whom, number);
    kill(whom, SIGCONT);  // It may be stopped.
}

// What ends the waiting or is passed on to the program, and its end. Blocked, and taken one by one.
class Signals {
 public:
    Signals() {
        ::signal(SIGCHLD, SIG_DFL);  // Who started this may have ignored it.
        sigemptyset(&set_);
        for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGCHLD}) sigaddset(&set_, number);
        if (gets_group()) sigaddset(&set_, SIGTSTP);  // Not this process alone: it keeps the lock.
        sigaddset(&set_, SIGPIPE);  // A message that nobody reads must not leave the program running without the lock.
        sigprocmask(SIG_BLOCK, &set_, &before_);
    }
    // 0: none within that time.
    int next(uint64_t wait_us) {
        const timespec time{static_cast<time_t>(wait_us / 1'000'000), static_cast<long>(wait_us % 1'000'000 * 1'000)};
        siginfo_t from{};
        const int number = std::max(0, sigtimedwait(&set_, &from, &time));
        return number != SIGCHLD && from.si_pid == getpid() ? 0 : number;  // signal_all() reaches this process, too.
    }
    void put_back() const { sigprocmask(SIG_SETMASK, &before_, nullptr); }

 private:
    sigset_t set_{};
    sigset_t before_{};
};

// What the program has started may need a moment to end, too; the lock is kept for that long.
void await_group(pid_t child, Signals& signals) {
    const SystemClock clock;
    const uint64_t until_us = clock.monotonic_us() + kGraceUs;
    while (gets_group() && kill(-child, 0) == 0) {
        if (clock.monotonic_us() >= until_us) {
            kill(-child, SIGKILL);
            return;
        }
        signals.next(kLookUs);
    }
}

[[noreturn]] void become(const std::vector<std::string>& words, const Signals& signals) {
    std::fflush(stdout);
    signals.put_back();
    std::vector<char*> pointers;
    for (const std::string& word : words) pointers.push_back(const_cast<char*>(word.c_str()));
    pointers.push_back(nullptr);
    execvp(pointers.front(), pointers.data());
    const int error = errno;
    std::fprintf(stderr, "sandstore lock: %s: %s\n", one_line(words.front()).c_str(), strerror(error));
    _exit(error == ENOENT ? kNotFound : kCannotRun);
}

[[noreturn]] void begin_under_lock(const std::vector<std::string>& words, const Signals& signals, pid_t parent) {
    if (gets_group()) setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGTERM);  // Without its parent nobody keeps the lock.
    if (getppid() != parent) _exit(kNoLock);
    become(words, signals);
}

// Its exit status, or kNoLock when it was ended since the lock was lost.
int run_under(ClusterLock& lock, const std::string& name, const std::vector<std::string>& words, Signals& signals) {
    setenv("SANDSTORE_LOCK_TOKEN", str_cat(lock.token()).c_str(), 1);
    std::fflush(stdout);
    const pid_t parent = getpid();
    const pid_t child = fork();
    if (child == 0) begin_under_lock(words, signals, parent);
    if (child < 0) {
        std::fprintf(stderr, "sandstore lock: cannot start a process: %s\n", strerror(errno));
        return kCannotRun;
    }
    if (gets_group()) setpgid(child, child);  // Whichever of the two comes first.
    const SystemClock clock;
    uint64_t keep_at_us = clock.monotonic_us() + ClusterLock::kKeepEveryUs;
    bool lost = false;
    bool told = false;
    while (true) {
        const uint64_t now = clock.monotonic_us();
        const int signal = signals.next(keep_at_us > now ? keep_at_us - now : 0);
        int status = 0;
        if (waitpid(child, &status, WNOHANG) == child) {
            if (told) await_group(child, signals);
            if (lost) return kNoLock;
            return WIFSIGNALED(status) ? kChildSignalStatus + WTERMSIG(status) : WEXITSTATUS(status);
        }
        if (signal == SIGTERM || signal == SIGHUP || (signal == SIGINT && gets_group())) {
            told = true;
            signal_all(child, signal);
        }
        if (clock.monotonic_us() < keep_at_us) continue;
        if (lost) {
            signal_all(child, SIGKILL);
        } else if (!lock.keep()) {
            lost = told = true;
            std::fprintf(stderr, "sandstore lock: the lock %s is lost or about to expire; terminating %s\n",
                         one_line(name).c_str(), one_line(words.front()).c_str());
            signal_all(child, SIGTERM);
        }
        keep_at_us = clock.monotonic_us() + (lost ? kGraceUs : ClusterLock::kKeepEveryUs);
    }
}

CommandSpec lock_spec() {
    CommandSpec spec;
    spec.name = "lock";
    spec.summary = "Run a program while holding a distributed lock.";
    spec.usage = "sandstore lock [--wait=TIME] [--slots=N | --meet=N] NAME -- PROGRAM [ARGUMENT...]";
    spec.groups = {{"Options", {"wait=lock_wait", "slots=lock_slots", "meet=lock_meet"}}, cluster_flags()};
    spec.positionals_min = 2;
    spec.positionals_max = kArgumentsMax;
    spec.positionals_name = "NAME -- PROGRAM";
    spec.notes =
        "NAME is the path of a file in the cluster, which is created if necessary. Waiters get the lock in order of\n"
        "arrival. The lock is released when the program exits, or a minute after the cluster last heard from this\n"
        "machine; the program is terminated before that. SANDSTORE_LOCK_TOKEN in its environment is a fencing token,\n"
        "greater than that of every earlier holder: a resource that rejects smaller tokens is safe from stale "
        "holders.\n"
        "The exit status is the program's, or 125 if the lock was not acquired or was lost.\n";
    return spec;
}

}  // namespace

int lock_command(int argc, char** argv) {
    const CommandSpec spec = lock_spec();
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::optional<uint64_t> wait_us = FLAGS_lock_wait.empty() ? kForEverUs : parse_duration_us(FLAGS_lock_wait);
    if (!wait_us) return usage_error(spec, str_cat("bad --wait \"", FLAGS_lock_wait, "\": expected 0, 30s or 5m"));
    if (FLAGS_lock_meet > 0 && FLAGS_lock_slots > 1) return usage_error(spec, "--slots cannot be combined with --meet");
    const std::string& name = parsed.positionals.front();
    const std::vector<std::string> words(parsed.positionals.begin() + 1, parsed.positionals.end());
    try {
        demand_cluster();
    } catch (const MissingCluster& missing) {
        std::fprintf(stderr, "sandstore lock: %s\n", missing.what());
        return kNoLock;
    }
    Signals signals;
    Client client(client_options_from_flags());
    int interrupted = 0;
    const auto stop = [&] {
        const int signal = interrupted == 0 ? signals.next(0) : 0;
        if (signal != 0 && signal != SIGCHLD && signal != SIGTSTP) interrupted = signal;
        return interrupted != 0;
    };
    ClusterLock lock(client, name, FLAGS_lock_slots);
    const ClientStatus status = FLAGS_lock_meet > 0 ? ClusterBarrier(client, name, FLAGS_lock_meet).wait(*wait_us, stop)
                                                    : lock.take(*wait_us, stop);
    if (interrupted != 0) return kChildSignalStatus + interrupted;
    if (!status.ok()) {
        const std::string_view taken =
            FLAGS_lock_meet > 0 ? "not all participants arrived within --wait" : "the lock is held by another client";
        const std::string why = status.code == pb::STATUS_EAGAIN ? std::string(taken) : one_line(status.text());
        std::fprintf(stderr, "sandstore lock: %s: %s\n", one_line(name).c_str(), why.c_str());
        return kNoLock;
    }
    if (FLAGS_lock_meet > 0) become(words, signals);
    return run_under(lock, name, words, signals);
}

}  // namespace sandstore

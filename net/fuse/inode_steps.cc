#include "net/fuse/inode_steps.h"

#include <dirent.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <stdexcept>
#include <system_error>
#include <utility>

#include <sys/xattr.h>
#include <algorithm>
#include <filesystem>
#include <fstream>
#include "net/fuse/kernel_calls.h"
#include "net/fuse/system_calls.h"
#include "runtime/names.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr size_t kDescriptorsSearchedMax = 4096;
constexpr useconds_t kEvictionPauseUs = 50;
constexpr useconds_t kEvictionMaxUs = 50'000;

// The threads have descriptor tables of their own, which a sanitizer that intercepts open() and close() would confuse.
int open_privately(const std::string& path, int flags) {
    return static_cast<int>(syscall(SYS_openat, AT_FDCWD, path.c_str(), flags | O_CLOEXEC));
}

void close_privately(int descriptor) {
    syscall(SYS_close, descriptor);
}

std::vector<int> descriptors_in(const std::string& directory) {
    std::vector<int> descriptors;
    const int listed = open_privately(directory, O_RDONLY | O_DIRECTORY);
    if (listed < 0) return descriptors;
    alignas(dirent64) std::array<char, 8192> entries{};
    while (descriptors.size() < kDescriptorsSearchedMax) {
        const long bytes = syscall(SYS_getdents64, listed, entries.data(), entries.size());
        if (bytes <= 0) break;
        for (long at = 0; at < bytes;) {
            const auto* entry = reinterpret_cast<const dirent64*>(entries.data() + at);
            if (entry->d_name[0] != '.')
                descriptors.push_back(static_cast<int>(std::strtol(entry->d_name, nullptr, 10)));
            at += entry->d_reclen;
        }
    }
    close_privately(listed);
    return descriptors;
}

// A thread that waits for its own process's answer cannot be killed. It must not keep the FUSE device open, or a killed
// mount would never end.
bool keep_only_descriptor(int kept) {
    if (unshare(CLONE_FILES) != 0) return false;
    if (syscall(SYS_close_range, 0, kept - 1, 0) == 0) return syscall(SYS_close_range, kept + 1, ~0U, 0) == 0;
    const std::vector<int> all = descriptors_in("/proc/thread-self/fd");  // Before Linux 5.9.
    for (const int descriptor : all) {
        if (descriptor != kept) close_privately(descriptor);
    }
    return !all.empty();
}

// Asks no file system. Returns zeros on failure.
struct statx cached_facts(int descriptor, const std::string& path) {
    struct statx facts {};
    statx(descriptor, path.c_str(), AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO | STATX_SIZE, &facts);
    return facts;
}

dev_t device_of(const struct statx& facts) {
    return makedev(facts.stx_dev_major, facts.stx_dev_minor);
}

constexpr timeval kDropPollInterval = {0, 250};

// Whether the thread is in an uninterruptible sleep, as for a page's lock. Nothing: /proc does not tell.
std::optional<bool> is_blocked(const std::string& thread) {
    std::string line;
    std::getline(std::ifstream(str_cat("/proc/", thread, "/stat")), line);
    const size_t name_end = line.rfind(") ");
    return thread.empty() || name_end == std::string::npos ? std::nullopt : std::optional(line[name_end + 2] == 'D');
}

pb::KernelReply unreachable_reply() {
    pb::KernelReply reply;
    reply.mutable_status()->set_code(pb::STATUS_ENOENT);
    return reply;
}

}  // namespace

InodeSteps::InodeSteps(event_base* base, fuse_session* session, std::string directory)
    : session_(session), directory_(std::move(directory)), completions_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    if (completions_ < 0) throw std::runtime_error(str_cat("cannot create an eventfd: ", std::strerror(errno)));
    completed_.reset(event_new(base, completions_, EV_READ | EV_PERSIST, on_completed, this));
    event_add(completed_.get(), nullptr);
    poll_.reset(evtimer_new(base, on_poll, this));
    add_thread(pb::InodeStep::PROBE);  // It finds the device before the mount can be moved.
}

InodeSteps::~InodeSteps() {
    {
        const MutexLock lock(mutex_);
        is_ending_ = true;
    }
    for (Pool& pool : pools_) {
        pool.has_jobs.notify_all();
        for (std::thread& thread : pool.threads) thread.join();
    }
    completed_.reset();
    ::close(completions_);
}

void InodeSteps::run(pb::InodeStep step, Done done) {
    if (is_stopped_) return done(unreachable_reply());
    const pb::InodeStep::Kind kind = step.kind();
    MutexLock lock(mutex_);
    Pool& pool = pools_.at(kind);
    if (pool.threads.empty()) add_thread(kind);
    if (pool.threads.empty()) {  // The process is at its limit of threads.
        lock.unlock();
        return done(unreachable_reply());
    }
    ++unfinished_;
    if (step.ends_at_locked_page() && evtimer_pending(poll_.get(), nullptr) == 0)
        evtimer_add(poll_.get(), &kDropPollInterval);
    pool.jobs.push_back({std::move(step), std::move(done), {}});
    if (pool.threads.size() < std::min(pool.busy + pool.jobs.size(), kThreadsPerKindMax)) add_thread(kind);
    pool.has_jobs.notify_one();
}

void InodeSteps::add_thread(pb::InodeStep::Kind kind) {
    // The loop's signal handler writes to a descriptor that these threads do not have.
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    try {
        pools_.at(kind).threads.emplace_back([this, kind] { work(kind); });
    } catch (const std::system_error&) {  // The job waits for another thread.
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

void InodeSteps::stop(std::function<void()> done) {
    is_stopped_ = true;
    if (unfinished_ == 0) return done();
    on_idle_ = std::move(done);
}

std::optional<pb::InodeStep::Kind> InodeSteps::kind_of(pid_t thread) {
    if (unfinished_ == 0) return std::nullopt;
    const MutexLock lock(mutex_);
    const auto found = thread_kinds_.find(thread);
    return found == thread_kinds_.end() ? std::nullopt : std::optional(found->second);
}

void InodeSteps::on_completed(int descriptor, short /*events*/, void* self) {
    InodeSteps& steps = *static_cast<InodeSteps*>(self);
    eventfd_t count = 0;
    eventfd_read(descriptor, &count);
    std::vector<Job> finished;
    {
        const MutexLock lock(steps.mutex_);
        finished.swap(steps.finished_);
    }
    steps.unfinished_ -= finished.size();
    for (Job& job : finished) {
        if (job.done) job.done(std::move(job.reply));
    }
    if (steps.unfinished_ == 0 && steps.on_idle_) std::exchange(steps.on_idle_, nullptr)();
}

// The thread of a blocked drop goes on when the page is unlocked, but nobody waits for that.
void InodeSteps::on_poll(int /*descriptor*/, short /*events*/, void* self) {
    constexpr int kPollsWithoutProc = 100;
    InodeSteps& steps = *static_cast<InodeSteps*>(self);
    std::vector<Done> ended;
    {
        const MutexLock lock(steps.mutex_);
        std::erase_if(steps.impatient_, [&ended](const auto& running) {
            Job& job = *running.first;
            const std::optional<bool> blocked = is_blocked(running.second);
            if (blocked == false || ++job.blocked_polls < (blocked ? 2 : kPollsWithoutProc)) return false;
            ended.push_back(std::exchange(job.done, nullptr));
            return true;
        });
        if (!steps.impatient_.empty() || !steps.pools_.at(pb::InodeStep::DROP_PAGES).jobs.empty())
            evtimer_add(steps.poll_.get(), &kDropPollInterval);
    }
    for (const Done& done : ended) done({});
}

void InodeSteps::work(pb::InodeStep::Kind kind) {
    const bool calls_mount = kind != pb::InodeStep::DROP_PAGES && kind != pb::InodeStep::AWAIT_READERS;
    const bool may_wait = !calls_mount || keep_only_descriptor(completions_);
    std::call_once(has_device_, [this] { device_ = device_of(cached_facts(AT_FDCWD, directory_)); });
    std::error_code no_proc;  // Its thread ids may be those of another PID namespace.
    const std::string name_in_proc = std::filesystem::read_symlink("/proc/thread-self", no_proc);
    MutexLock lock(mutex_);
    Pool& pool = pools_.at(kind);
    thread_kinds_[gettid()] = kind;
    while (true) {
        pool.has_jobs.wait(lock, [&]() REQUIRES(mutex_) { return is_ending_ || !pool.jobs.empty(); });
        if (is_ending_) return;
        Job job = std::move(pool.jobs.front());
        pool.jobs.pop_front();
        ++pool.busy;
        if (job.step.ends_at_locked_page()) impatient_[&job] = name_in_proc;
        lock.unlock();
        job.reply = may_wait ? carry_out(job) : unreachable_reply();
        lock.lock();
        --pool.busy;
        impatient_.erase(&job);
        finished_.push_back(std::move(job));
        eventfd_write(completions_, 1);
    }
}

pb::KernelReply InodeSteps::carry_out(const Job& job) const {
    const pb::InodeStep& step = job.step;
    pb::KernelReply reply;
    if (step.kind() == pb::InodeStep::AWAIT_READERS) {
        await_preempted_threads({step.threads().begin(), step.threads().end()}, job.since);
        return reply;
    }
    if (step.kind() == pb::InodeStep::DROP_PAGES) {
        const auto has_none = [&step](uint32_t thread) {
            return has_no_shared_mapping(static_cast<pid_t>(thread), step.inode());
        };
        if (step.only_if_mapped() && std::ranges::all_of(step.threads(), has_none)) return reply;
        fuse_lowlevel_notify_inval_inode(session_, step.inode(), static_cast<off_t>(step.offset()),
                                         static_cast<off_t>(step.length()));
        return reply;
    }
    const int file = open_inode(step);
    if (file < 0) return unreachable_reply();
    if (step.kind() == pb::InodeStep::EVICT_PAGE) {
        reply = evict_page(step, file);
        close_privately(file);
        return reply;
    }
    if (step.kind() == pb::InodeStep::LOCK) {
        // This needs no permission on the file. A reader's descriptor may be one of a read-only bind mount.
        constexpr const char* kName = "system.sandstore.lock";
        if (removexattr(str_cat("/proc/thread-self/fd/", file).c_str(), kName) != 0 &&
            (errno == EROFS || errno == ENOENT))
            lremovexattr(path_by_number(step).c_str(), kName);
        close_privately(file);
        return reply;
    }
    struct statx facts {};
    const int sync = step.kind() == pb::InodeStep::REFRESH ? AT_STATX_FORCE_SYNC : AT_STATX_DONT_SYNC;
    const bool is_done = statx(file, "", AT_EMPTY_PATH | sync, STATX_SIZE, &facts) == 0;
    close_privately(file);
    reply.mutable_attributes()->set_size(facts.stx_size);
    return is_done ? reply : unreachable_reply();
}

// The read tells whether the page is still there. mincore(2) would miss a page that its reader has not unlocked yet.
pb::KernelReply InodeSteps::evict_page(const pb::InodeStep& step, int path) const {
    int file = open_privately(str_cat("/proc/thread-self/fd/", path), O_RDONLY | O_NONBLOCK);
    if (file < 0 && errno == ENOENT) file = open_privately(path_by_number(step), O_RDONLY | O_NONBLOCK | O_NOFOLLOW);
    if (file < 0) return unreachable_reply();
    posix_fadvise(file, 0, 0, POSIX_FADV_RANDOM);
    const off_t page_bytes = getpagesize();
    const off_t page = static_cast<off_t>(step.offset()) / page_bytes * page_bytes;
    pb::KernelReply reply;
    for (useconds_t paused_us = 0;;) {
        posix_fadvise(file, page, page_bytes, POSIX_FADV_DONTNEED);
        char byte = 0;
        const long count = syscall(SYS_pread64, file, &byte, 1, page);
        if (count < 0 && errno == kUncachedError) break;
        if (count != 1 || paused_us >= kEvictionMaxUs) {
            reply.mutable_status()->set_code(count == 1 ? pb::STATUS_EAGAIN : pb::STATUS_ENOENT);
            break;
        }
        const useconds_t pause_us = std::max(paused_us / 2, kEvictionPauseUs);
        usleep(pause_us);
        paused_us += pause_us;
    }
    close_privately(file);
    return reply;
}

// A reader's descriptor needs no lookup, and also leads to a file that has lost its name.
int InodeSteps::open_inode(const pb::InodeStep& step) const {
    const auto is_inode = [&](const struct statx& facts) {
        return facts.stx_ino == step.inode() && device_of(facts) == device_;
    };
    const auto open_checked = [&](const std::string& path, int flags) {
        const int file = open_privately(path, O_PATH | flags);
        if (file < 0 || is_inode(cached_facts(file, ""))) return file;
        close_privately(file);
        return -1;
    };
    for (const uint32_t thread : step.threads()) {
        const std::string directory = str_cat("/proc/", thread, "/fd/");
        for (const int descriptor : descriptors_in(directory)) {
            const std::string link = str_cat(directory, descriptor);
            if (!is_inode(cached_facts(AT_FDCWD, link))) continue;
            if (const int file = open_checked(link, 0); file >= 0) return file;
        }
    }
    const int file = step.path().empty() ? -1 : open_checked(directory_ + step.path(), O_NOFOLLOW);
    return file >= 0 ? file : open_checked(path_by_number(step), O_NOFOLLOW);
}

std::string InodeSteps::path_by_number(const pb::InodeStep& step) const {
    return str_cat(directory_, "/", kInodeNamePrefix, step.inode());
}

}  // namespace sandstore

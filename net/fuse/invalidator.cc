#include "net/fuse/invalidator.h"

#include <linux/fuse.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <stdexcept>
#include <utility>
#include <vector>

#include "net/fuse/kernel_calls.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// The kernel fails with ESTALE if it cannot take the locks for moving the entry at once.
constexpr int kMoveAttemptsMax = 200;
constexpr useconds_t kMovePauseUs = 1000;

// As fuse_lowlevel_notify_expire_entry(), whose signature differs between the releases of libfuse.
void expire_entry(fuse_session* session, fuse_ino_t directory, const std::string& name) {
    constexpr uint32_t kExpireOnly = 1;  // FUSE_EXPIRE_ONLY, which older headers lack.
    struct {
        uint64_t parent;
        uint32_t name_bytes;
        uint32_t flags;
    } entry{directory, static_cast<uint32_t>(name.size()), kExpireOnly};
    static_assert(sizeof(entry) == sizeof(fuse_notify_inval_entry_out));
    fuse_out_header header{};
    header.error = FUSE_NOTIFY_INVAL_ENTRY;
    header.len = static_cast<uint32_t>(sizeof(header) + sizeof(entry) + name.size() + 1);
    const std::array<iovec, 3> parts = {
        {{&header, sizeof(header)}, {&entry, sizeof(entry)}, {const_cast<char*>(name.c_str()), name.size() + 1}}};
    // ENOENT means that the kernel does not have the entry.
    [[maybe_unused]] const ssize_t written = writev(fuse_session_fd(session), parts.data(), parts.size());
}

}  // namespace

Invalidator::Invalidator(event_base* base, fuse_session* session, std::string directory, uint64_t root_inode)
    : session_(session),
      directory_(std::move(directory)),
      root_inode_(root_inode),
      completions_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    if (completions_ < 0) throw std::runtime_error(str_cat("cannot create an eventfd: ", std::strerror(errno)));
    completed_.reset(event_new(base, completions_, EV_READ | EV_PERSIST, on_completed, this));
    event_add(completed_.get(), nullptr);
    worker_ = std::thread([this] { work(); });
}

Invalidator::~Invalidator() {
    skip_all();
    {
        const MutexLock lock(mutex_);
        is_ending_ = true;
    }
    has_requests_.notify_one();
    worker_.join();
    completed_.reset();
    ::close(completions_);
}

void Invalidator::run(pb::ForgetCached request, std::function<void()> done) {
    callbacks_.push_back(std::move(done));
    {
        const MutexLock lock(mutex_);
        requests_.push_back(std::move(request));
    }
    has_requests_.notify_one();
}

void Invalidator::on_completed(int descriptor, short /*events*/, void* self) {
    std::deque<std::function<void()>>& callbacks = static_cast<Invalidator*>(self)->callbacks_;
    eventfd_t count = 0;
    if (eventfd_read(descriptor, &count) != 0) return;
    for (; count > 0; --count) {
        const std::function<void()> done = std::move(callbacks.front());
        callbacks.pop_front();
        done();
    }
}

void Invalidator::work() {
    MutexLock lock(mutex_);
    while (true) {
        has_requests_.wait(lock, [this]() REQUIRES(mutex_) { return is_ending_ || !requests_.empty(); });
        if (is_ending_) return;
        const pb::ForgetCached request = std::move(requests_.front());
        requests_.pop_front();
        lock.unlock();
        carry_out(request);
        eventfd_write(completions_, 1);
        lock.lock();
    }
}

void Invalidator::carry_out(const pb::ForgetCached& request) {
    const auto node_of = [this](const pb::Changes::Change& change) -> fuse_ino_t {
        return change.inode() == root_inode_ ? FUSE_ROOT_ID : change.inode();
    };
    for (const pb::Changes::Change& change : request.changes()) {
        if (is_skipping_) return;
        if (change.name().empty()) {
            // A negative offset drops only the attributes.
            const off_t offset = change.kept_bytes() > INT64_MAX ? -1 : static_cast<off_t>(change.kept_bytes());
            fuse_lowlevel_notify_inval_inode(session_, node_of(change), offset, 0);
        } else {
            fuse_lowlevel_notify_inval_entry(session_, node_of(change), change.name().data(), change.name().size());
        }
    }
    for (const pb::Changes::Change& entry : request.expired()) {
        if (!is_skipping_) expire_entry(session_, node_of(entry), entry.name());
    }
    if (!request.look_up().empty() && !is_skipping_) look_up(request);
}

// A child does this: a thread that waits for its own process's answer could not be killed, and would keep the FUSE
// device open.
void Invalidator::look_up(const pb::ForgetCached& request) const {
    std::vector<std::string> paths;
    for (const std::string& path : request.look_up()) paths.push_back(directory_ + path);
    const pid_t child = fork();
    if (child == 0) {
        ::close(fuse_session_fd(session_));
        struct stat ignored {};
        for (const std::string& path : paths) {
            for (int attempt = 0; attempt < kMoveAttemptsMax && lstat(path.c_str(), &ignored) != 0 && errno == ESTALE;
                 ++attempt)
                usleep(kMovePauseUs);
        }
        _exit(0);
    }
    while (child > 0 && waitpid(child, nullptr, 0) < 0 && errno == EINTR) {
    }
}

}  // namespace sandstore

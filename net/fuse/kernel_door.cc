#include "net/fuse/kernel_door.h"

#include <fcntl.h>

#include <stdexcept>
#include <utility>

#include "net/fuse/kernel_calls.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int kCallsPerTurn = 32;
constexpr uint64_t kStepsPerCall = 4;
constexpr uint64_t kForEverUs = uint64_t{365} * 24 * 3600 * 1'000'000;

}  // namespace

struct KernelDoor::Buffer {
    fuse_buf bytes{};
    ~Buffer() { std::free(bytes.mem); }
};

KernelDoor::KernelDoor(event_base* base, Dispatcher& dispatcher, Options options)
    : dispatcher_(dispatcher), options_(std::move(options)), buffer_(std::make_unique<Buffer>()) {
    std::vector<std::string> words = {"sandstore", "-o", "default_permissions,fsname=sandstore,subtype=sandstore"};
    for (const std::string& option : options_.options) str_append(&words.back(), ",", option);
    std::vector<char*> pointers;
    for (std::string& word : words) pointers.push_back(word.data());
    fuse_args arguments = FUSE_ARGS_INIT(static_cast<int>(pointers.size()), pointers.data());
    session_ = fuse_session_new(&arguments, &kernel_operations(), sizeof(fuse_lowlevel_ops), this);
    fuse_opt_free_args(&arguments);
    if (session_ == nullptr) throw std::runtime_error("invalid FUSE mount options");
    if (fuse_session_mount(session_, options_.directory.c_str()) != 0) {
        fuse_session_destroy(session_);
        throw std::runtime_error(
            str_cat("cannot mount on ", options_.directory,
                    ": check that /dev/fuse exists and that the mount point is an empty directory that you own"));
    }
    const int descriptor = fuse_session_fd(session_);
    fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK);
    readable_.reset(event_new(base, descriptor, EV_READ | EV_PERSIST, on_readable, this));
    event_add(readable_.get(), nullptr);
    worker_ = std::thread([this] { run_tasks(); });
}

KernelDoor::~KernelDoor() {
    readable_.reset();
    {
        const std::lock_guard lock(mutex_);
        ending_ = true;
    }
    has_tasks_.notify_one();
    worker_.join();
    fuse_session_unmount(session_);
    fuse_session_destroy(session_);
}

// --- Calls -----------------------------------------------------------------------------------------------------------

void KernelDoor::on_readable(int, short, void* self) {
    static_cast<KernelDoor*>(self)->read_calls();
}

void KernelDoor::read_calls() {
    for (int i = 0; i < kCallsPerTurn; ++i) {
        const int result = fuse_session_receive_buf(session_, &buffer_->bytes);
        if (result == -EAGAIN || result == -EINTR) return;
        if (result <= 0 || fuse_session_exited(session_)) {  // It is unmounted.
            event_del(readable_.get());
            return options_.on_unmounted();
        }
        fuse_session_process_buf(session_, &buffer_->bytes);
    }
}

uint64_t KernelDoor::ask(pb::KernelCall call, Payload bytes, Answer answer, bool may_last_for_ever) {
    const uint64_t number = next_call_++;
    call.set_call(number);
    const uint64_t timeout_us = may_last_for_ever ? kForEverUs : options_.timeout_us * kStepsPerCall;
    dispatcher_.ask(Address(pb::ACTOR_MOUNT), message_of(std::move(call), std::move(bytes)), timeout_us,
                    [this, answer = std::move(answer)](Message reply) {
                        if (reply->has_kernel_reply()) show_owner(reply->mutable_kernel_reply());
                        answer(std::move(reply));
                    });
    return number;
}

void KernelDoor::show_owner(pb::KernelReply* reply) const {
    if (!options_.uid && !options_.gid) return;
    const auto show = [this](pb::Attributes* attributes) {
        if (options_.uid) attributes->set_uid(*options_.uid);
        if (options_.gid) attributes->set_gid(*options_.gid);
    };
    if (reply->has_attributes()) show(reply->mutable_attributes());
    for (pb::DirectoryEntry& entry : *reply->mutable_entries()) show(entry.mutable_attributes());
}

void KernelDoor::interrupt(uint64_t call) {
    pb::KernelCall interrupt;
    interrupt.mutable_interrupt()->set_call(call);
    dispatcher_.send(Address(pb::ACTOR_MOUNT), message_of(std::move(interrupt)));
}

// --- Forgetting ------------------------------------------------------------------------------------------------------

void KernelDoor::handle(Message message) {
    if (!message->has_forget_cached()) return;
    const auto changes = std::make_shared<pb::ForgetCached>(std::move(*message->mutable_forget_cached()));
    const std::lock_guard lock(mutex_);
    tasks_.push_back([this, changes] {
        for (const pb::Changes::Change& change : changes->changes()) {
            if (change.name().empty()) {
                fuse_lowlevel_notify_inval_inode(session_, change.inode(), 0, 0);
            } else {
                fuse_lowlevel_notify_inval_entry(session_, change.inode(), change.name().data(), change.name().size());
            }
        }
    });
    has_tasks_.notify_one();
}

void KernelDoor::after_forgetting(std::function<void()> then) {
    {
        const std::lock_guard lock(mutex_);
        if (working_ || !tasks_.empty()) {
            tasks_.push_back(std::move(then));
            return;
        }
    }
    then();
}

void KernelDoor::unmount() {
    const std::lock_guard lock(mutex_);
    tasks_.push_back([this] { fuse_session_unmount(session_); });
    has_tasks_.notify_one();
}

void KernelDoor::run_tasks() {
    std::unique_lock lock(mutex_);
    while (true) {
        has_tasks_.wait(lock, [this] { return ending_ || !tasks_.empty(); });
        if (tasks_.empty()) return;
        const std::function<void()> task = std::move(tasks_.front());
        tasks_.pop_front();
        working_ = true;
        lock.unlock();
        task();
        lock.lock();
        working_ = false;
    }
}

}  // namespace sandstore

#include "net/fuse/kernel_door.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstring>
#include <stdexcept>
#include <utility>

#include <unistd.h>
#include "net/fuse/kernel_calls.h"
#include "net/fuse/system_calls.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int kCallsPerTurn = 32;
constexpr std::chrono::seconds kLongCall(2);
constexpr uint64_t kCallerExitUs = 100'000;
constexpr uint64_t kForEverUs = uint64_t{365} * 24 * 3600 * 1'000'000;

// Of the file system that is visible there; 0 if that is unknown. Unlike glibc's statx(), the system call never falls
// back to a stat() that this very process would have to answer.
uint64_t device_at(const std::string& directory) {
    struct statx facts {};
    if (syscall(SYS_statx, AT_FDCWD, directory.c_str(), AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, 0, &facts) != 0) return 0;
    return makedev(facts.stx_dev_major, facts.stx_dev_minor);
}

// libfuse 3.14 does not report the upper flags of FUSE_INIT, and older headers lack them.
bool offers_expiry(std::string_view init_request) {
    constexpr uint32_t kHasUpperFlags = 1U << 30;  // FUSE_INIT_EXT
    constexpr uint32_t kHasExpireOnly = 1U << 3;   // FUSE_HAS_EXPIRE_ONLY
    struct {
        uint32_t major, minor, max_readahead, flags, upper_flags;
    } init{};
    if (init_request.size() < sizeof(fuse_in_header) + sizeof(init)) return false;
    std::memcpy(&init, init_request.data() + sizeof(fuse_in_header), sizeof(init));
    return (init.flags & kHasUpperFlags) != 0 && (init.upper_flags & kHasExpireOnly) != 0;
}

// Linux 6.14 is the first to speak version 7.42 of the protocol, and the first to revalidate with a stable name.
bool has_unstable_names(std::string_view init_request) {
    constexpr uint32_t kStableNamesMinor = 42;
    struct {
        uint32_t major, minor;
    } init{};
    if (init_request.size() < sizeof(fuse_in_header) + sizeof(init)) return true;
    std::memcpy(&init, init_request.data() + sizeof(fuse_in_header), sizeof(init));
    return init.minor < kStableNamesMinor;
}

}  // namespace

struct KernelDoor::Buffer {
    fuse_buf bytes{};
    ~Buffer() { std::free(bytes.mem); }
};

KernelDoor::KernelDoor(event_base* base, Dispatcher& dispatcher, Options options, std::optional<Inherited> inherited)
    : dispatcher_(dispatcher),
      options_(std::move(options)),
      buffer_(std::make_unique<Buffer>()),
      interrupts_(base, [this](uint64_t call, pb::Interrupt::Signal signal) { report_signal(call, signal); }),
      caller_exit_(base, [this] { event_add(readable_.get(), nullptr); }) {
    std::vector<std::string> words = {"sandstore", "-o", "default_permissions,fsname=sandstore,subtype=sandstore"};
    for (const std::string& option : options_.options) str_append(&words.back(), ",", option);
    std::vector<char*> pointers;
    for (std::string& word : words) pointers.push_back(word.data());
    fuse_args arguments = FUSE_ARGS_INIT(static_cast<int>(pointers.size()), pointers.data());
    session_ = fuse_session_new(&arguments, &kernel_operations(), sizeof(fuse_lowlevel_ops), this);
    fuse_opt_free_args(&arguments);
    if (session_ == nullptr) throw std::runtime_error("invalid FUSE mount options");
    const std::string target =
        inherited ? str_cat("/dev/fd/", fcntl(inherited->descriptor, F_DUPFD_CLOEXEC, 0)) : options_.directory;
    if (fuse_session_mount(session_, target.c_str()) != 0) {
        fuse_session_destroy(session_);
        throw std::runtime_error(
            str_cat("cannot mount on ", options_.directory,
                    ": check that /dev/fuse exists and that the mount point is an empty directory that you own"));
    }
    device_ = device_at(options_.directory);
    const int descriptor = fuse_session_fd(session_);
    fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK);
    readable_.reset(event_new(base, descriptor, EV_READ | EV_PERSIST, on_readable, this));
    invalidator_ = std::make_unique<Invalidator>(base, session_, options_.directory, options_.root_inode);
    finder_ = std::make_unique<Invalidator>(base, session_, options_.directory, options_.root_inode);
    steps_ = std::make_unique<InodeSteps>(base, session_, options_.directory);
    inherited ? inherit(std::move(*inherited)) : resume();
}

KernelDoor::~KernelDoor() {
    readable_.reset();
    invalidator_.reset();
    finder_.reset();
    disconnect();
    steps_.reset();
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
            pause();
            return options_.on_unmounted();
        }
        process(static_cast<char*>(buffer_->bytes.mem), static_cast<size_t>(result));
    }
}

// Requests are always in memory: libfuse splices only for a file system that has write_buf.
void KernelDoor::process(char* request, size_t bytes) {
    request_ = {request, bytes};
    fuse_in_header header{};
    std::memcpy(&header, request, std::min(bytes, sizeof(header)));
    if (header.opcode == FUSE_INIT) init_request_ = request_;
    fuse_buf buffer{};
    buffer.size = bytes;
    buffer.mem = request;
    fuse_session_process_buf(session_, &buffer);
}

uint64_t KernelDoor::ask(pb::KernelCall call, Payload bytes, Answer answer) {
    const uint64_t number = next_call_++;
    call.set_call(number);
    if (call.has_question() || call.has_change()) {
        const std::optional<pb::InodeStep::Kind> step = steps_->kind_of(static_cast<pid_t>(call.thread()));
        call.set_is_own(step.has_value());
        call.set_is_eviction(step == pb::InodeStep::EVICT_PAGE);
    }
    const uint64_t timeout_us = call.has_write_back() ? options_.write_back_us : kForEverUs;
    ++unanswered_;
    if (call.lock().wait()) lock_requests_.emplace(number, request_);
    const bool may_get_timeout = call.question().has_stat() || call.has_open() || call.has_list() || call.has_change();
    const uint32_t thread = may_get_timeout ? call.thread() : 0;
    if (thread != 0) awaiting_timeouts_.insert(thread);
    const uint32_t reader = call.read().fills_cache() ? call.thread() : 0;
    if (reader != 0) awaiting_pages_.insert(reader);
    const auto began = std::chrono::steady_clock::now();
    dispatcher_.ask(Address(pb::ACTOR_MOUNT), message_of(std::move(call), std::move(bytes)), timeout_us,
                    [this, number, began, thread, reader, answer = std::move(answer)](Message reply) {
                        --unanswered_;
                        lock_requests_.erase(number);
                        if (reply->has_kernel_reply()) show_owner(reply->mutable_kernel_reply());
                        if (reply->kernel_reply().forget_attributes())
                            drop_attributes(reply->kernel_reply().attributes().inode());
                        if (const pb::KernelReply& given = reply->kernel_reply();
                            given.has_attributes() && given.offset() != 0)
                            raise_size(given.attributes().inode(), given.offset());
                        answer(std::move(reply));
                        if (thread != 0) awaiting_timeouts_.erase(awaiting_timeouts_.find(thread));
                        if (reader != 0) awaiting_pages_.erase(awaiting_pages_.find(reader));
                        if (interrupts_.end(number) && std::chrono::steady_clock::now() - began >= kLongCall)
                            let_caller_exit();
                    });
    return number;
}

// A killed thread withdraws its next request and exits, unless this process reads the request first.
void KernelDoor::let_caller_exit() {
    if (event_pending(readable_.get(), EV_READ, nullptr) == 0) return;
    event_del(readable_.get());
    caller_exit_.start_us(kCallerExitUs);
}

// This does not block, unlike the invalidation of pages.
void KernelDoor::drop_attributes(uint64_t inode) {
    fuse_lowlevel_notify_inval_inode(session_, inode == options_.root_inode ? FUSE_ROOT_ID : inode, -1, 0);
}

// The kernel raises the size only for a stored byte, so this makes one up and drops it again. Nobody has the file open,
// so nobody sees the byte, and no page is locked for a call that this thread has to answer. If it fails, the reply sets
// the size.
void KernelDoor::raise_size(uint64_t inode, uint64_t size) {
    char byte = 0;
    fuse_bufvec stored{};
    stored.count = 1;
    stored.buf[0].size = 1;
    stored.buf[0].mem = &byte;
    const auto offset = static_cast<off_t>(size - 1);
    fuse_lowlevel_notify_store(session_, inode, offset, &stored, FUSE_BUF_NO_SPLICE);
    fuse_lowlevel_notify_inval_inode(session_, inode, offset, 0);
}

pb::KernelReply KernelDoor::probe_threads(const pb::ForgetCached& request) const {
    pb::KernelReply reply;
    for (const uint32_t thread : request.probed_threads()) {
        pb::ThreadState& state = *reply.add_threads() = state_of(static_cast<pid_t>(thread));
        // This request can overtake the MountActor's reply to the thread, which then still sleeps in its call.
        if (state.activity() != pb::ThreadState::UNKNOWN && awaiting_timeouts_.contains(thread))
            state.set_activity(pb::ThreadState::RUNNING);
        if (state.activity() == pb::ThreadState::IDLE && awaiting_pages_.contains(thread))
            state.set_activity(pb::ThreadState::BLOCKED);
    }
    return reply;
}

void KernelDoor::interrupt(uint64_t call, pid_t thread) {
    // Programs use signals to limit the wait for a lock, and the kernel restarts that call if the handler asks for it.
    if (lock_requests_.contains(call)) return report_signal(call, pb::Interrupt::FATAL);
    interrupts_.add(call, thread);
}

void KernelDoor::report_signal(uint64_t call, pb::Interrupt::Signal signal) {
    pb::KernelCall report;
    report.mutable_interrupt()->set_call(call);
    report.mutable_interrupt()->set_signal(signal);
    tell(std::move(report));
}

uint64_t KernelDoor::inode_of(uint64_t node) const {
    return node == FUSE_ROOT_ID ? options_.root_inode : node;
}

void KernelDoor::begin() {
    traits_.set_root_inode(options_.root_inode);
    traits_.set_page_bytes(static_cast<uint32_t>(getpagesize()));
    traits_.set_expires_names(offers_expiry(init_request_));
    traits_.set_has_unstable_names(has_unstable_names(init_request_));
    pb::KernelCall call;
    *call.mutable_traits() = traits_;
    tell(std::move(call));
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

unsigned KernelDoor::max_read_bytes() const {
    constexpr std::string_view kOption = "max_read=";
    unsigned bytes = 0;
    for (const std::string& option : options_.options) {
        if (option.starts_with(kOption))
            std::from_chars(option.data() + kOption.size(), option.data() + option.size(), bytes);
    }
    return bytes;
}

void KernelDoor::tell(pb::KernelCall call) {
    dispatcher_.send(Address(pb::ACTOR_MOUNT), message_of(std::move(call)));
}

// --- Invalidation and unmounting -------------------------------------------------------------------------------------

void KernelDoor::handle(Message message) {
    if (!message->has_forget_cached()) return;
    if (!message->forget_cached().attributes().empty()) {
        for (const uint64_t inode : message->forget_cached().attributes()) drop_attributes(inode);
        return;
    }
    if (!message->forget_cached().probed_threads().empty()) {
        return dispatcher_.reply(reply_to(message), LocalAddress{pb::PORT_KERNEL},
                                 message_of(probe_threads(message->forget_cached())));
    }
    if (message->forget_cached().has_step()) {
        return steps_->run(message->forget_cached().step(), [this, asker = reply_to(message)](pb::KernelReply reply) {
            dispatcher_.reply(asker, LocalAddress{pb::PORT_KERNEL}, message_of(std::move(reply)));
        });
    }
    Invalidator& worker = message->forget_cached().look_up().empty() ? *invalidator_ : *finder_;
    worker.run(std::move(*message->mutable_forget_cached()), [this, asker = reply_to(message)] {
        dispatcher_.reply(asker, LocalAddress{pb::PORT_KERNEL}, message_of(pb::StatusReply()));
    });
}

bool KernelDoor::is_visible() const {
    return device_at(options_.directory) == device_;
}

// libfuse unmounts by path, where another file system may be by now. Unless the connection has failed: then it only
// releases it. So this replaces the connection with a pipe that has no reader.
void KernelDoor::disconnect() {
    pollfd connection{descriptor(), 0, 0};
    const bool unmounts = std::exchange(is_owner_, false) && poll(&connection, 1, 0) == 0 && is_visible();
    std::array<int, 2> ends{};
    if (descriptor() >= 0 && (!unmounts || detach_inherited_) && pipe2(ends.data(), O_CLOEXEC) == 0) {
        close(ends[0]);
        dup3(ends[1], descriptor(), O_CLOEXEC);
        close(ends[1]);
    }
    fuse_session_unmount(session_);
    if (unmounts && detach_inherited_) detach_inherited_();
}

void KernelDoor::unmount() {
    if (std::exchange(is_unmounting_, true)) return detach(false);
    resume();
    pb::KernelCall call;
    call.mutable_write_back();
    ask(std::move(call), {}, [this](const Message& reply) { detach(reply->has_kernel_reply()); });
}

// The loop answers calls until the steps and the invalidators are idle, because they may be waiting for one.
void KernelDoor::detach(bool has_all_pages) {
    if (std::exchange(is_detaching_, true)) return;
    has_dropped_pages_ = !has_all_pages;
    invalidator_->skip_all();
    finder_->skip_all();
    const auto unmount = [this] {
        pause();
        fuse_session_exit(session_);
        disconnect();
        options_.on_unmounted();
    };
    const auto drain_invalidator = [this, unmount] { invalidator_->run({}, unmount); };
    steps_->stop([this, drain_invalidator] { finder_->run({}, drain_invalidator); });
}

// --- Handover --------------------------------------------------------------------------------------------------------

void KernelDoor::pause() {
    caller_exit_.stop();
    event_del(readable_.get());
}

void KernelDoor::resume() {
    is_owner_ = true;
    for (std::string& request : std::exchange(inherited_requests_, {})) process(request.data(), request.size());
    event_add(readable_.get(), nullptr);
}

bool KernelDoor::awaits_kernel() const {
    return !invalidator_->is_idle() || !finder_->is_idle() || !steps_->is_idle();
}

bool KernelDoor::is_idle() const {
    return !awaits_kernel() && unanswered_ == lock_requests_.size();
}

int KernelDoor::descriptor() const {
    return fuse_session_fd(session_);
}

pb::handover::Connection KernelDoor::save() const {
    pb::handover::Connection state;
    state.set_init_request(init_request_);
    for (const auto& [number, request] : lock_requests_) state.add_lock_requests(request);
    *state.mutable_traits() = traits_;
    state.mutable_append_offsets()->insert(append_offsets_.begin(), append_offsets_.end());
    return state;
}

// libfuse serves nothing before it has seen the kernel's first request. The kernel discards the second reply to that.
void KernelDoor::inherit(Inherited inherited) {
    pb::handover::Connection& state = inherited.state;
    detach_inherited_ = std::move(inherited.detach);
    traits_ = state.traits();
    for (const auto& [inode, offset] : state.append_offsets()) append_offsets_[inode] = offset;
    inherited_requests_.assign(state.lock_requests().begin(), state.lock_requests().end());
    process(state.mutable_init_request()->data(), state.init_request().size());
}

}  // namespace sandstore

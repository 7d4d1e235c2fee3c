// The part of SimKernel that shows its threads to the mount, and lets a scenario delay one of them.
#include <algorithm>
#include <utility>

#include "runtime/message_of.h"
#include "tests/sim/mounts/sim_kernel.h"

namespace sandstore {

namespace {

constexpr uint64_t kHiddenThreadWaitUs = 200'000;

}  // namespace

void SimKernel::probe_threads(const Message& request) {
    pb::KernelReply reply;
    for (const uint32_t thread : request->forget_cached().probed_threads()) {
        pb::ThreadState& state = *reply.add_threads();
        state.set_thread(thread);
        const bool is_running = storing_.contains(thread) || busy_threads_cpu_ms.has_value();
        if (shows_threads_) state.set_activity(is_running ? pb::ThreadState::RUNNING : pb::ThreadState::IDLE);
        state.set_user_cpu_ms(busy_threads_cpu_ms.value_or(0));
    }
    cluster_.runtime().node(id_)->reply(reply_to(request), {pb::PORT_KERNEL, 0}, message_of(std::move(reply)));
}

uint64_t SimKernel::find(const std::string& path) {
    Walked walked;
    with_retry([&] { return (walked = walk(path)).error; });
    if (walked.error != pb::STATUS_OK) return 0;
    if (walked.inode != 0) unreference(walked.inode);
    unreference(walked.name.first);
    return walked.inode;
}

SimKernel::SlowStat SimKernel::begin_slow_stat(uint64_t inode) {
    const uint32_t thread = next_thread_++;
    storing_.insert(thread);
    pb::KernelCall request;
    request.set_thread(thread);
    request.mutable_question()->mutable_stat()->mutable_at()->set_inode(inode);
    return {begin(std::move(request)), thread, version_};
}

void SimKernel::end_slow_stat(const SlowStat& stat) {
    if (await(stat.call) == pb::STATUS_OK) adopt((*stat.call->reply)->kernel_reply(), stat.version, nullptr);
    storing_.erase(storing_.find(stat.thread));
}

void SimKernel::begin_slow_change(uint64_t inode, uint64_t delay_us) {
    pb::KernelCall request;
    request.mutable_change()->mutable_set_attributes()->mutable_at()->set_inode(inode);
    request.mutable_change()->mutable_set_attributes()->set_mode(0644);
    slow_change_ = SlowChange::kAsking;
    // A mount that cannot see the thread waits only for a fixed time.
    if (!shows_threads_) delay_us %= kHiddenThreadWaitUs / 2;
    begin(std::move(request), {}, [this, delay_us](const Message& reply) {
        slow_change_ = SlowChange::kStoring;
        const auto store = [this, given = reply->kernel_reply()] {
            slow_change_ = SlowChange::kNone;
            adopt(given, UINT64_MAX, nullptr);
        };
        cluster_.runtime().schedule(delay_us, store, id_);
    });
}

void SimKernel::end_slow_change() {
    if (!cluster_.runtime().run_until([this] { return slow_change_ == SlowChange::kNone; }, 10 * kTimeoutUs))
        throw MountViolation("a slow change has not ended");
}

void SimKernel::begin_read_at_end(const File& file, std::function<void(uint64_t size)> done) {
    begin_getattr(file.inode, false, [this, inode = file.inode, done = std::move(done)](const Message& reply) {
        done(reply->kernel_reply().status().code() == pb::STATUS_OK ? inodes_.at(inode).attributes.size() : 0);
    });
}

void SimKernel::begin_reopen(const File& file, std::function<void(uint64_t size)> done) {
    pb::KernelCall request;
    request.mutable_open()->set_inode(file.inode);
    request.mutable_open()->set_read(true);
    begin(std::move(request), {}, [this, inode = file.inode, done = std::move(done)](const Message& reply) {
        if (reply->kernel_reply().status().code() != pb::STATUS_OK) return done(UINT64_MAX);
        pb::KernelCall closing;
        closing.mutable_close()->set_handle(reply->kernel_reply().handle());
        begin(std::move(closing), {},
              [done, size = inodes_.at(inode).attributes.size()](const Message&) { done(size); });
    });
}

// A thread that has filled its page may be blocked, and the step does not wait for such threads.
void SimKernel::await_threads(const pb::InodeStep& step, std::function<void()> done) {
    if (!shows_threads_) {
        ++hidden_waits;
        return cluster_.runtime().schedule(kHiddenThreadWaitUs, std::move(done), id_);
    }
    const bool has_reader = slow_read_.was_cached && !slow_read_.copied;
    const bool has_writer = late_writer_ && std::ranges::count(step.threads(), *late_writer_) > 0;
    if (!has_reader && !has_writer && slow_change_ != SlowChange::kStoring) return done();
    cluster_.runtime().schedule(
        5000, [this, step, done = std::move(done)] { await_threads(step, done); }, id_);
}

void SimKernel::begin_overread(const File& file) {
    if (shows_threads_ || inodes_.at(file.inode).attributes_until_us > now_us()) return;
    pb::KernelCall request;
    request.set_handle(file.handle);
    request.mutable_question()->mutable_stat()->mutable_at()->set_inode(file.inode);
    const uint64_t version = version_;
    const auto call = begin(std::move(request));
    if (await(call) == pb::STATUS_OK) adopt((*call->reply)->kernel_reply(), version, nullptr);
}

void SimKernel::begin_slow_read(const File& file, uint64_t page, bool was_cached, uint64_t delay_us) {
    begin_overread(file);
    take_page_slowly(file, page, was_cached, delay_us);
}

void SimKernel::take_page_slowly(const File& file, uint64_t page, bool was_cached, uint64_t delay_us) {
    const uint32_t filler = next_thread_++;
    const uint32_t thread = was_cached ? next_thread_++ : filler;
    const auto copy = [this, thread] {
        const uint64_t size = inodes_.at(slow_read_.inode).attributes.size();
        slow_read_.copied = slow_read_.bytes.substr(0, size - std::min(size, slow_read_.page * kPageBytes));
        storing_.erase(storing_.find(thread));
    };
    const auto fill = [&](const Done& done) {
        const auto filled = [&, done](const Message& reply) {
            Inode& inode = inodes_.at(file.inode);
            slow_read_ = {.inode = file.inode,
                          .page = page,
                          .fill = inode.fills[page],
                          .was_cached = was_cached,
                          .bytes = inode.pages[page]};
            storing_.insert(thread);
            cluster_.runtime().schedule(delay_us, copy, id_);
            done(reply);
        };
        begin_fill(file, page, filled, filler);
    };
    if (wait_for(fill).status().code() != pb::STATUS_OK) throw MountViolation("a read has failed");
}

bool SimKernel::has_slow_reader(uint64_t inode, uint64_t page) {
    return slow_read_.inode == inode && slow_read_.page == page && !slow_read_.copied &&
           slow_read_.fill == inodes_.at(inode).fills[page];
}

std::string SimKernel::end_slow_read() {
    if (!cluster_.runtime().run_until([this] { return slow_read_.copied.has_value(); }, 10 * kTimeoutUs))
        throw MountViolation("a slow read has not ended");
    return std::exchange(slow_read_, {}).copied.value_or("");
}

}  // namespace sandstore

// Rule 8 of kernel_sizes.h: waiting for the readers that may hold a padded page.
#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "actors/mount/mount.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr size_t kPaddedReadsMax = 256;
constexpr size_t kAwaitedReadersMax = 1024;
constexpr uint64_t kReaderPauseUs = 100;
constexpr uint64_t kReaderPauseMaxUs = 5'000;
// The way from the reply to the size takes microseconds. The times are rounded down, so this is at least 1 ms.
constexpr uint64_t kTakenSizeCpuMs = 2;
// A blocked reader may be waiting for the page of the very write that is held, in its next system call.
constexpr uint64_t kReaderBlockedMaxUs = 20'000;

// A read or a close can be that of an earlier system call.
bool follows_reads(const MountCall& call) {
    return call.kind != pb::KernelCall::kRead && call.kind != pb::KernelCall::kClose;
}

}  // namespace

void KernelSizes::note_call(const Call& call) {
    if (follows_reads(call)) padded_reads_.erase(call.thread);
    const auto handle = mount_.files.handles().find(call.handle);
    if (handle == mount_.files.handles().end()) return;
    if (const auto found = bounds_.find(handle->second.inode); found != bounds_.end()) {
        Padding& padding = found->second.padding;
        padding.suspects.erase(call.handle);
        if (const auto overread = padding.overreads.find(call.handle); overread != padding.overreads.end())
            overread->second.phase = Overread::Phase::kAtEnd;
        if (padding.has_orphans() && padding.idle_handles.size() < kAwaitedReadersMax)
            padding.idle_handles.insert(call.handle);
    }
}

void KernelSizes::send_padded(uint64_t inode, const File::Read& read, Payload bytes, Context& context) {
    Padding& padding = bounds_[inode].padding;
    if (!padding.is_pending()) padding.cached_until = mount_.kernel.completed();
    if (resizes_.contains(inode)) forget_cached_padding(&padding);  // A refresh drops all pages.
    const uint64_t end = read.offset + bytes.size();
    padding.last_end = end;
    padding.last_reply = ++padding_events_;
    note_filler(inode, read, context);
    // Thread 0 is in another PID namespace. Read-ahead can be answered after its thread has moved on.
    const bool may_be_waiting = read.call.thread != 0 && !mount_.calls.has_later_call(read.call, follows_reads);
    if (may_be_waiting && padded_reads_[read.call.thread].call <= read.call.number)
        padded_reads_[read.call.thread] = {.call = read.call.number, .inode = inode, .end = end};
    const auto call_of = [](const auto& padded) { return padded.second.call; };
    if (padded_reads_.size() > kPaddedReadsMax)
        padded_reads_.erase(std::ranges::min_element(padded_reads_, {}, call_of));
    mount_.calls.answer(read.call, pb::KernelReply(), context, std::move(bytes));
}

void KernelSizes::after_readers(uint64_t inode, uint64_t size, const Next& next, Context& context, uint64_t waited_us) {
    pb::ForgetCached request;
    std::map<uint32_t, uint64_t> calls;
    const File* file = mount_.files.find_file(inode);
    for (const auto& [thread, read] : padded_reads_) {
        // A descriptor is released only when its reads have ended.
        if (read.inode != inode || read.end >= size || file == nullptr || !file->is_read_by(thread)) continue;
        request.add_probed_threads(thread);
        calls[thread] = read.call;
    }
    if (calls.empty() || planted("size-grows-under-reader")) return next(context);
    const auto probed = [this, inode, size, next, waited_us, calls = std::move(calls)](const Message& reply,
                                                                                       Context& turn) {
        bool waits = false;
        for (const pb::ThreadState& state : reply->kernel_reply().threads()) {
            const auto found = padded_reads_.find(state.thread());
            if (found == padded_reads_.end()) continue;
            const bool is_probed = found->second.call == calls.at(state.thread());
            if (is_probed && (has_taken_size(state, &found->second, turn) || waited_us >= kReaderWaitMaxUs)) {
                padded_reads_.erase(found);
            } else {
                waits = true;
            }
        }
        if (!waits) return next(turn);
        const uint64_t pause_us = std::clamp(waited_us / 2, kReaderPauseUs, kReaderPauseMaxUs);
        const auto again = [this, inode, size, next, total_us = waited_us + pause_us](Context& later) {
            after_readers(inode, size, next, later, total_us);
        };
        mount_.requests.after(pause_us, again, turn);
    };
    mount_.requests.ask_kernel(std::move(request), probed, context, kNoTimeoutUs);
}

KernelSizes::Next KernelSizes::retire_padding(uint64_t inode, uint64_t writer, Next next) {
    const Padding& padding = bounds_[inode].padding;
    if (!padding.is_pending()) return next;
    const Next retire = [this, inode, reply = padding.last_reply, next = std::move(next)](Context& turn) {
        if (const auto found = bounds_.find(inode); found != bounds_.end())
            found->second.padding.retired = std::max(found->second.padding.retired, reply);
        next(turn);
    };
    return [this, inode, writer, retire](Context& turn) { await_readers(inode, writer, retire, turn); };
}

void KernelSizes::note_dropped_pages(uint64_t inode) {
    const auto found = bounds_.find(inode);
    if (found == bounds_.end()) return;
    forget_cached_padding(&found->second.padding);
    note_orphans(inode);
}

void KernelSizes::forget_cached_padding(Padding* padding) {
    padding->cached_until.reset();
    padding->last_drop = ++padding_events_;
}

bool KernelSizes::has_cached_padding(uint64_t inode) const {
    const Padding& padding = bounds_.at(inode).padding;
    return padding.is_pending() && padding.cached_until >= mount_.kernel.last_invalidation(inode);
}

// A write updates the cached page in place, so it need not wait for the readers of that one.
void KernelSizes::after_stale_padding(uint64_t inode, uint64_t writer, const Next& next, Context& context) {
    if (!bounds_[inode].padding.is_pending() || (has_cached_padding(inode) && !has_appender(inode)))
        return next(context);
    await_readers(inode, writer, next, context);
}

std::set<uint32_t> KernelSizes::readers_of(uint64_t inode, const std::set<uint64_t>& idle) const {
    std::set<uint32_t> threads;
    const File* file = mount_.files.find_file(inode);
    if (file == nullptr) return threads;
    const auto add = [&](uint64_t handle, uint32_t thread) {
        if (!mount_.names.is_hidden(thread) || (!idle.contains(handle) && !planted("size-grows-under-hidden-reader")))
            threads.insert(thread);
    };
    for (const auto& [handle, thread] : file->recent_readers) add(handle, thread);
    for (const auto& [handle, thread] : file->openers) {
        if (threads.size() >= kAwaitedReadersMax) break;
        if (mount_.files.handles().at(handle).reads) add(handle, thread);
    }
    return threads;
}

bool KernelSizes::has_hidden_reader(uint64_t inode, uint64_t writer) const {
    return std::ranges::any_of(readers_of(inode, {writer}),
                               [this](uint32_t thread) { return mount_.names.is_hidden(thread); });
}

void KernelSizes::await_readers(uint64_t inode, uint64_t writer, const Next& next, Context& context) {
    // Afterwards, nobody has a page that was dropped before now.
    const auto completed = resizes_.contains(inode) ? std::nullopt : std::optional(mount_.kernel.completed());
    const Next settle = [this, inode, completed, drop = bounds_[inode].padding.last_drop, next](Context& turn) {
        if (const auto found = bounds_.find(inode); found != bounds_.end() && found->second.padding.last_drop == drop)
            found->second.padding.cached_until = completed;
        next(turn);
    };
    const Next await = [this, inode, writer, settle](Context& turn) { await_threads(inode, writer, settle, turn); };
    after_suspects(inode, writer, await, context);
}

std::set<uint32_t> KernelSizes::awaited_threads(uint64_t inode, uint64_t writer, const Context& context) const {
    const auto bounds = bounds_.find(inode);
    if (bounds == bounds_.end()) return {};
    const Padding& padding = bounds->second.padding;
    std::set<uint64_t> idle = padding.has_orphans() ? padding.idle_handles : std::set<uint64_t>();
    idle.merge(mount_.calls.handles_in_calls());
    // A read that began before an eviction would have kept the page in the cache.
    idle.merge(handles_within_size(inode, context.now_us(), padding.evicted.began_us));
    idle.insert(writer);
    return readers_of(inode, idle);
}

void KernelSizes::await_threads(uint64_t inode, uint64_t writer, const Next& next, Context& context) {
    const std::set<uint32_t> threads = awaited_threads(inode, writer, context);
    if (threads.empty() || planted("size-grows-under-cached-page")) return next(context);
    pb::ForgetCached request;
    request.mutable_step()->set_kind(pb::InodeStep::AWAIT_READERS);
    request.mutable_step()->set_inode(inode);
    request.mutable_step()->mutable_threads()->Add(threads.begin(), threads.end());
    const auto waiting = std::make_shared<Next>(next);
    const auto awaited = [waiting](const Message&, Context& turn) {
        if (*waiting) std::exchange(*waiting, nullptr)(turn);
    };
    mount_.requests.ask_kernel(std::move(request), awaited, context, kNoTimeoutUs);
    if (has_hidden_reader(inode, writer)) end_wait_early(inode, writer, waiting, context);
}

// The step does not see the calls by which hidden readers show that they have moved on.
void KernelSizes::end_wait_early(uint64_t inode, uint64_t writer, const std::shared_ptr<Next>& waiting,
                                 Context& context) {
    const auto check = [this, inode, writer, waiting](Context& turn) {
        if (!*waiting) return;
        if (awaited_threads(inode, writer, turn).empty()) return std::exchange(*waiting, nullptr)(turn);
        end_wait_early(inode, writer, waiting, turn);
    };
    mount_.requests.after(kReaderPauseMaxUs, check, context);
}

// Between its page and the size a reader is runnable, or blocked while other threads take turns with the page's lock.
bool KernelSizes::has_taken_size(const pb::ThreadState& state, PaddedRead* read, const Context& context) {
    const bool is_blocked = state.activity() == pb::ThreadState::BLOCKED;
    if (!is_blocked && state.activity() != pb::ThreadState::RUNNING) return true;
    if (!read->cpu_ms) read->cpu_ms = state.user_cpu_ms();
    if (!is_blocked || read->blocked_since_us == 0) read->blocked_since_us = is_blocked ? context.now_us() : 0;
    const bool stays_blocked = is_blocked && context.now_us() >= read->blocked_since_us + kReaderBlockedMaxUs;
    return stays_blocked || state.user_cpu_ms() >= *read->cpu_ms + kTakenSizeCpuMs;
}

}  // namespace sandstore

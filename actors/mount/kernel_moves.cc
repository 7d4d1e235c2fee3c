#include "actors/mount/kernel_moves.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "actors/mount/mount.h"

namespace sandstore {

namespace {

// A rival, and with it the drop of the old entry, may be waiting for a lock of the held call.
constexpr uint64_t kRivalsWaitMaxUs = 100'000;
constexpr uint64_t kRivalsPollUs = 200;
constexpr uint64_t kRepetitionWaitMaxUs = 500'000;  // For the drop, or for a rival whose calls are being served.
constexpr uint64_t kAttemptUs = 1'000'000;
constexpr uint64_t kRivalsPauseMaxUs = 100'000;  // A busy thread is never seen to have ended its move.
constexpr uint64_t kMoverProbeUs = 2'000;
constexpr uint64_t kMoverWaitMaxUs = 1'000'000;
// The requests from before the move may still be unread when it has ended.
constexpr uint64_t kUnreadRequestsUs = 5'000;
constexpr uint64_t kMoveDelayMaxUs = 5'000'000;  // Other programs may be paused for as long.

bool can_wait(const MountCall& call, const Context& context) {
    return context.now_us() < call.since_us + kMoveDelayMaxUs;
}

}  // namespace

bool KernelMoves::refuses(const Call& call, const EntryName& name) {
    const auto found = moves_.find(name);
    return found != moves_.end() && found->second.threads.insert(call.thread).second;
}

bool KernelMoves::holds_entry(const Call& call, const EntryName& name, uint64_t directory, Context& context) {
    const EntryName& last = mount_.kernel.last_name_of(directory);
    const bool is_new_parent = last.first != 0 && last.first != name.first;
    if (const std::optional<EntryName> former = is_new_parent ? last : mount_.kernel.former_name_of(directory)) {
        if (is_new_parent) attempts_.erase({call.thread, directory});
        if (holds_attempt(call, name, directory, *former, context)) return true;
    }
    if (mount_.kernel.traits().has_unstable_names() && last.first == name.first && last.second != name.second) {
        moves_[name] = {.call = call.number, .threads = {call.thread}};
        const Next end = [this, name, number = call.number](Context&) {
            const auto found = moves_.find(name);
            if (found != moves_.end() && found->second.call == number) moves_.erase(found);
        };
        const Next moved = [this, end](Context& turn) { mount_.requests.after(kUnreadRequestsUs, end, turn); };
        await_move({.call = call, .left_us = kMoverWaitMaxUs}, moved, context);
    }
    return false;
}

bool KernelMoves::holds_attempt(const Call& call, const EntryName& name, uint64_t directory, const EntryName& former,
                                Context& context) {
    const AttemptKey key(call.thread, directory);
    const auto [found, is_first] = attempts_.try_emplace(key);
    Attempt& attempt = found->second;
    if (attempt.is_repeated) {
        // A program may have begun a change while the held lookup was served again.
        const bool is_overtaken = attempt.call == call.number && can_wait(call, context) &&
                                  mount_.directory_locks.has_delayed_rival(call.thread, former.first, context);
        if (!is_overtaken) return false;
    }
    attempt = {.call = call.number, .is_repeated = !is_first};
    if (is_first) {
        pause_rivals(call.thread, former.first, context);
        // A repetition holds the new parent's lock, so it should not have to wait for this.
        mount_.directory_locks.probe_rivals(call.thread, former.first, context);
        limit_attempt(call, directory, context);
        return false;
    }
    mount_.kernel.drop_entry(former);
    mount_.watch.send_invalidations(context);
    mount_.calls.stall(call, context);
    Repetition held{.call = call, .name = name, .directory = directory, .old_parent = former.first};
    held.drop = mount_.kernel.queued();
    held.delayed_us = held.served_us = context.now_us();
    await_rivals(held, context);
    return true;
}

bool KernelMoves::pause_rivals(uint32_t thread, uint64_t old_parent, const Context& context) {
    const bool has_rival = mount_.directory_locks.has_rival(thread, old_parent, context);
    if (has_rival && thread != 0) mount_.directory_locks.begin_pause(thread, old_parent);
    return has_rival;
}

// A thread can seem asleep between its two lookups, so the attempt is remembered for longer than its pause lasts.
void KernelMoves::limit_attempt(const Call& call, uint64_t directory, Context& context) {
    const Next moved = [this, call, directory](Context& turn) {
        if (!has_later_attempt(call)) mount_.directory_locks.end_pause(call.thread, turn);
        forget_attempt_later(call, directory, turn);
    };
    await_move({.call = call, .left_us = kRivalsPauseMaxUs}, moved, context);
}

void KernelMoves::forget_attempt_later(const Call& call, uint64_t directory, Context& context) {
    const Next forget = [this, call, directory](Context& turn) {
        const auto attempt = attempts_.find({call.thread, directory});
        if (attempt == attempts_.end() || attempt->second.call != call.number) return;
        const auto is_query = [](const Call& later) { return later.kind == pb::KernelCall::kQuestion; };
        const bool may_repeat = !attempt->second.is_repeated && mount_.calls.has_later_call(call, is_query);
        if (may_repeat && can_wait(call, turn)) return forget_attempt_later(call, directory, turn);
        if (attempt->second.is_repeated) mount_.kernel.forget_former_name(directory);
        attempts_.erase(attempt);
    };
    mount_.requests.after(kAttemptUs, forget, context);
}

bool KernelMoves::has_later_attempt(const Call& call) const {
    return std::any_of(attempts_.lower_bound({call.thread, 0}), attempts_.upper_bound({call.thread, UINT64_MAX}),
                       [&call](const auto& attempt) { return attempt.second.call > call.number; });
}

// A repeated path makes only queries, and none about the directory itself.
void KernelMoves::note_call(const pb::KernelCall& request, Context& context) {
    const uint32_t thread = request.thread();
    if (thread == 0 || attempts_.empty()) return;
    const uint64_t inode = request.has_open() ? request.open().inode() : request.question().stat().at().inode();
    const bool has_arrived = attempts_.erase({thread, inode}) > 0;
    if (has_arrived) mount_.kernel.forget_former_name(inode);
    if (has_arrived || !request.has_question()) mount_.directory_locks.end_pause(thread, context);
}

void KernelMoves::await_rivals(Repetition held, Context& context) {
    DirectoryLocks& locks = mount_.directory_locks;
    const uint32_t thread = held.call.thread;
    const uint64_t now_us = context.now_us();
    const bool has_rival = pause_rivals(thread, held.old_parent, context);
    if (!has_rival || locks.has_rival_in_call(thread, held.old_parent, context)) held.served_us = now_us;
    if (locks.has_delayed_rival(thread, held.old_parent, context)) held.delayed_us = held.served_us = now_us;
    const bool is_ready = mount_.kernel.completed() >= held.drop && !has_rival;
    const uint64_t until_us = std::min(held.served_us + kRivalsWaitMaxUs, held.delayed_us + kRepetitionWaitMaxUs);
    if (is_ready || now_us >= until_us || !can_wait(held.call, context)) {
        mount_.names.serve_again(held.call, held.name, context);
        return limit_attempt(held.call, held.directory, context);
    }
    locks.probe_rivals(thread, held.old_parent, context);
    mount_.requests.after(
        kRivalsPollUs, [this, held](Context& turn) { await_rivals(held, turn); }, context);
}

// The thread moves the entry when it stores the reply, so the move is over once it sleeps or has ended after that.
void KernelMoves::await_move(const Mover& mover, const Next& end, Context& context) {
    const Then probed = [this, mover, end](const Message& reply, Context& turn) {
        const auto& threads = reply->kernel_reply().threads();
        if (!threads.empty() && threads[0].activity() == pb::ThreadState::IDLE) return end(turn);
        Mover next = mover;
        if (!threads.empty()) next.cpu.note(threads[0]);
        if (!next.cpu.is_waiting() || !can_wait(next.call, turn)) next.left_us -= std::min(next.left_us, kMoverProbeUs);
        if (next.left_us == 0) return end(turn);
        await_move(next, end, turn);
    };
    const Next probe = [this, mover, end, probed](Context& turn) {
        // A lookup that is served again may have to ask the cluster, and its thread sleeps until then.
        if (!mount_.calls.has_ended(mover.call) && can_wait(mover.call, turn)) return await_move(mover, end, turn);
        pb::ForgetCached request;
        request.add_probed_threads(mover.call.thread);
        mount_.requests.ask_kernel(std::move(request), probed, turn, kNoTimeoutUs);
    };
    // A thread in another PID namespace cannot be probed, so it gets the whole time.
    if (mover.call.thread == 0) return mount_.requests.after(mover.left_us, end, context);
    mount_.requests.after(kMoverProbeUs, probe, context);
}

}  // namespace sandstore

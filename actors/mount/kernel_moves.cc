#include "actors/mount/kernel_moves.h"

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
        await_move(call, kMoverWaitMaxUs, moved, context);
    }
    return false;
}

bool KernelMoves::holds_attempt(const Call& call, const EntryName& name, uint64_t directory, const EntryName& former,
                                Context& context) {
    const AttemptKey key(call.thread, directory);
    const auto [found, is_first] = attempts_.try_emplace(key);
    Attempt& attempt = found->second;
    if (attempt.is_repeated) return false;
    attempt = {.call = call.number, .is_repeated = !is_first};
    if (call.thread != 0 && mount_.directory_locks.has_rival(call.thread, former.first, context))
        mount_.directory_locks.begin_pause(call.thread, former.first);
    if (is_first) {
        // A repetition holds the new parent's lock, so it should not have to wait for this.
        mount_.directory_locks.probe_rivals(call.thread, former.first, context);
        limit_attempt(call, directory, context);
        return false;
    }
    mount_.kernel.drop_entry(former);
    mount_.watch.send_invalidations(context);
    mount_.calls.stall(call, context);
    const Repetition held{
        .call = call, .name = name, .directory = directory, .old_parent = former.first, .drop = mount_.kernel.queued()};
    await_rivals(held, context.now_us(), context);
    return true;
}

// A thread can seem asleep between its two lookups, so the attempt is remembered for longer than its pause lasts.
void KernelMoves::limit_attempt(const Call& call, uint64_t directory, Context& context) {
    const AttemptKey key(call.thread, directory);
    const auto is_current = [this, key, number = call.number] {
        const auto found = attempts_.find(key);
        return found == attempts_.end() || found->second.call == number;
    };
    const Next end_pause = [this, key, is_current](Context& turn) {
        if (is_current()) mount_.directory_locks.end_pause(key.first, turn);
    };
    const Next forget = [this, key, is_current](Context& turn) {
        const auto attempt = attempts_.find(key);
        if (attempt == attempts_.end() || !is_current()) return;
        if (attempt->second.is_repeated) mount_.kernel.forget_former_name(key.second);
        attempts_.erase(attempt);
        mount_.directory_locks.end_pause(key.first, turn);
    };
    await_move(call, kRivalsPauseMaxUs, end_pause, context);
    mount_.requests.after(kAttemptUs, forget, context);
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

void KernelMoves::await_rivals(const Repetition& held, uint64_t progress_us, Context& context) {
    DirectoryLocks& locks = mount_.directory_locks;
    const uint64_t now_us = context.now_us();
    const bool has_rival = locks.has_rival(held.call.thread, held.old_parent, context);
    if (!has_rival || locks.has_rival_in_call(held.call.thread, held.old_parent, context)) progress_us = now_us;
    const bool is_ready = mount_.kernel.completed() >= held.drop && !has_rival;
    if (is_ready || now_us >= std::min(progress_us + kRivalsWaitMaxUs, held.call.since_us + kRepetitionWaitMaxUs)) {
        mount_.names.serve_again(held.call, held.name, context);
        return limit_attempt(held.call, held.directory, context);
    }
    locks.probe_rivals(held.call.thread, held.old_parent, context);
    mount_.requests.after(
        kRivalsPollUs, [this, held, progress_us](Context& turn) { await_rivals(held, progress_us, turn); }, context);
}

// The thread moves the entry when it stores the reply, so the move is over once it sleeps or has ended.
void KernelMoves::await_move(const Call& call, uint64_t limit_us, const Next& end, Context& context) {
    const Then probed = [this, call, limit_us, end](const Message& reply, Context& turn) {
        const auto& threads = reply->kernel_reply().threads();
        const bool is_over = !threads.empty() && threads[0].activity() == pb::ThreadState::IDLE;
        if (is_over || limit_us <= kMoverProbeUs) return end(turn);
        await_move(call, limit_us - kMoverProbeUs, end, turn);
    };
    const Next probe = [this, thread = call.thread, probed](Context& turn) {
        pb::ForgetCached request;
        request.add_probed_threads(thread);
        mount_.requests.ask_kernel(std::move(request), probed, turn, kNoTimeoutUs);
    };
    // A thread in another PID namespace cannot be probed, so it gets the whole time.
    if (call.thread == 0) return mount_.requests.after(limit_us, end, context);
    mount_.requests.after(kMoverProbeUs, probe, context);
}

}  // namespace sandstore

#include "actors/mount/kernel_moves.h"

#include <memory>
#include <optional>
#include <utility>

#include "actors/mount/mount.h"

namespace sandstore {

namespace {

// Dropping an entry needs the lock of its directory, which the held call may have.
constexpr uint64_t kOldEntryWaitUs = 1'000'000;
constexpr uint64_t kMoverProbeUs = 2'000;
constexpr uint64_t kMoverWaitMaxUs = 1'000'000;
constexpr uint64_t kRivalsWaitMaxUs = 100'000;  // A busy thread is never seen to have ended its move.
// The requests from before the move may still be unread when it has ended.
constexpr uint64_t kUnreadRequestsUs = 5'000;

}  // namespace

bool KernelMoves::refuses(const Call& call, const EntryName& name) {
    const auto found = moves_.find(name);
    return found != moves_.end() && found->second.threads.insert(call.thread).second;
}

bool KernelMoves::holds_entry(const Call& call, const EntryName& name, uint64_t directory, Context& context) {
    if (const std::optional<EntryName> former = mount_.kernel.take_former_name(directory)) {
        mount_.kernel.drop_entry(*former);
        mount_.calls.stall(call, context);
        mount_.directory_locks.begin_pause();
        const Next resume = [this, call, name, is_waiting = std::make_shared<bool>(true)](Context& turn) {
            if (std::exchange(*is_waiting, false)) serve_without_rivals(call, name, turn);
        };
        mount_.requests.after(kOldEntryWaitUs, resume, context);
        mount_.watch.after_queued(resume, context);
        return true;
    }
    const EntryName& last = mount_.kernel.last_name_of(directory);
    if (mount_.kernel.traits().has_unstable_names() && last.first == name.first && last.second != name.second) {
        moves_[name] = {.call = call.number, .threads = {call.thread}};
        const Next end = [this, name, number = call.number](Context&) {
            const auto found = moves_.find(name);
            if (found != moves_.end() && found->second.call == number) moves_.erase(found);
        };
        await_move(call, kMoverWaitMaxUs, end, context);
    }
    return false;
}

void KernelMoves::serve_without_rivals(const Call& call, const EntryName& name, Context& context) {
    const Next serve = [this, call, name](Context& turn) {
        mount_.names.serve_again(call, name, turn);
        await_move(
            call, kRivalsWaitMaxUs, [this](Context& last) { mount_.directory_locks.end_pause(last); }, turn);
    };
    mount_.directory_locks.after_changes(call, serve, context);
}

// The thread moves the entry when it stores the reply, so the move is over once it sleeps or has ended.
void KernelMoves::await_move(const Call& call, uint64_t limit_us, const Next& end, Context& context) {
    const Then probed = [this, call, limit_us, end](const Message& reply, Context& turn) {
        const auto& threads = reply->kernel_reply().threads();
        const bool is_over = !threads.empty() && threads[0].activity() == pb::ThreadState::IDLE;
        if (is_over || limit_us <= kMoverProbeUs) return mount_.requests.after(kUnreadRequestsUs, end, turn);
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

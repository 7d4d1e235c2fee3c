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
        const Next resume = [this, call, name, is_waiting = std::make_shared<bool>(true)](Context& turn) {
            if (std::exchange(*is_waiting, false)) mount_.names.serve_again(call, name, turn);
        };
        mount_.requests.after(kOldEntryWaitUs, resume, context);
        mount_.watch.after_queued(resume, context);
        return true;
    }
    const EntryName& last = mount_.kernel.last_name_of(directory);
    if (mount_.kernel.traits().has_unstable_names() && last.first == name.first && last.second != name.second) {
        moves_[name] = {.call = call.number, .threads = {call.thread}};
        await_move(call, name, 0, context);
    }
    return false;
}

// The thread moves the entry when it stores the reply, so the move is over once it sleeps or has ended.
void KernelMoves::await_move(const Call& call, const EntryName& name, uint64_t waited_us, Context& context) {
    const Next end = [this, name, number = call.number](Context&) {
        const auto found = moves_.find(name);
        if (found != moves_.end() && found->second.call == number) moves_.erase(found);
    };
    const Then probed = [this, call, name, waited_us, end](const Message& reply, Context& turn) {
        const auto& threads = reply->kernel_reply().threads();
        const bool is_over = !threads.empty() && threads[0].activity() == pb::ThreadState::IDLE;
        if (is_over || waited_us >= kMoverWaitMaxUs) return mount_.requests.after(kUnreadRequestsUs, end, turn);
        await_move(call, name, waited_us + kMoverProbeUs, turn);
    };
    const Next probe = [this, thread = call.thread, probed](Context& turn) {
        pb::ForgetCached request;
        request.add_probed_threads(thread);
        mount_.requests.ask_kernel(std::move(request), probed, turn, kNoTimeoutUs);
    };
    // A thread in another PID namespace cannot be probed, so it gets the whole time.
    if (call.thread == 0) return mount_.requests.after(kMoverWaitMaxUs, end, context);
    mount_.requests.after(kMoverProbeUs, probe, context);
}

}  // namespace sandstore

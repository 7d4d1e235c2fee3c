#include "actors/mount/directory_locks.h"

#include <algorithm>

#include "actors/mount/mount.h"
#include "runtime/check.h"

namespace sandstore {

namespace {

constexpr uint64_t kLocksPollUs = 1'000;
// A change begins with lookups under its locks, so all calls of a thread count for this long after its last change.
constexpr uint64_t kChangerUs = 1'000'000;
constexpr uint64_t kChangerQuietUs = 20'000;  // A thread without a call for this long has stopped.
constexpr size_t kChangersMax = 256;
// A program whose next change is in other directories is not held.
constexpr uint64_t kLocksWaitMaxUs = 200'000;
constexpr uint64_t kLocksHoldMaxUs = 200'000;  // Overlapping pauses must not starve a program.

}  // namespace

void DirectoryLocks::note_call(const pb::KernelCall& request) {
    std::vector<EntryName> names = entries_changed_by(request.change());
    if (request.open().has_create()) names.push_back(name_of(request.open().create().at()));
    if (!names.empty()) changes_[request.call()] = std::move(names);
}

void DirectoryLocks::note_answer(const Call& call, Context& context) {
    const auto change = changes_.extract(call.number);
    if (const auto found = changers_.find(call.thread); found != changers_.end())
        found->second.answered_us = context.now_us();
    // Threads in other PID namespaces cannot be told apart. The kernel caches no names for them either.
    if (!change || call.thread == 0) return;
    changers_[call.thread] = {.changed_us = context.now_us(), .answered_us = context.now_us()};
    if (changers_.size() > kChangersMax)
        changers_.erase(
            std::ranges::min_element(changers_, {}, [](const auto& entry) { return entry.second.changed_us; }));
    if (pauses_ == 0) return;
    threads_.insert(call.thread);
    for (const EntryName& name : change.mapped()) mount_.kernel_attributes.drop(name.first, context);
    mount_.kernel_attributes.send(context);
}

bool DirectoryLocks::holds(const Call& call, const EntryName& asked) {
    if (!threads_.contains(call.thread)) return false;
    held_.emplace_back(call, asked);
    return true;
}

void DirectoryLocks::end_pause(Context& context) {
    SANDSTORE_CHECK(pauses_ > 0, "no pause has begun");
    const bool is_overdue = !held_.empty() && context.now_us() >= held_.front().first.since_us + kLocksHoldMaxUs;
    if (--pauses_ > 0 && !is_overdue) return;
    threads_.clear();
    for (const auto& [call, asked] : std::exchange(held_, {})) mount_.names.serve_again(call, asked, context);
}

bool DirectoryLocks::may_hold_lock(uint32_t thread, const Changer& changer, const Context& context) const {
    const auto is_its_call = [thread](const auto& held) { return held.first.thread == thread; };
    if (context.now_us() >= changer.changed_us + kChangerUs || std::ranges::any_of(held_, is_its_call)) return false;
    return context.now_us() < changer.answered_us + kChangerQuietUs ||
           mount_.calls.has_later_call({.thread = thread}, [](const Call&) { return true; });
}

void DirectoryLocks::after_changes(const Call& call, const Next& next, Context& context, uint64_t waited_us) {
    threads_.erase(call.thread);
    const auto is_rival = [&](const auto& entry) {
        return entry.first != call.thread && may_hold_lock(entry.first, entry.second, context);
    };
    const bool is_quiet = changes_.empty() && std::ranges::none_of(changers_, is_rival);
    if (is_quiet || waited_us >= kLocksWaitMaxUs) return next(context);
    const auto again = [this, call, next, waited_us](Context& turn) {
        after_changes(call, next, turn, waited_us + kLocksPollUs);
    };
    mount_.requests.after(kLocksPollUs, again, context);
}

}  // namespace sandstore

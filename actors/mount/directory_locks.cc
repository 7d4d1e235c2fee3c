#include "actors/mount/directory_locks.h"

#include <algorithm>

#include "actors/mount/mount.h"

namespace sandstore {

namespace {

// A change begins with lookups under its locks, so a thread counts for this long after its last change.
constexpr uint64_t kChangerUs = 1'000'000;
constexpr uint32_t kIdleProbes = 2;  // A thread also sleeps while its call is still unread.
constexpr uint64_t kSlowLookupUs = 50'000;
constexpr size_t kChangersMax = 256;
constexpr uint64_t kLocksHoldMaxUs = 500'000;  // Overlapping pauses must not starve a program.

}  // namespace

void DirectoryLocks::note_call(const pb::KernelCall& request) {
    if (const auto found = changers_.find(request.thread()); found != changers_.end()) found->second.idle_probes = 0;
    std::vector<EntryName> names = entries_changed_by(request.change());
    if (request.open().has_create()) names.push_back(name_of(request.open().create().at()));
    // Threads in other PID namespaces cannot be told apart. The kernel caches no names for them either.
    if (!names.empty() && request.thread() != 0) changes_[request.call()] = {names.front().first, names.back().first};
}

void DirectoryLocks::prepare_reply(const Call& call, pb::KernelReply* reply, Context& context) {
    if (closed_.contains(reply->attributes().inode())) reply->clear_remember_ms();
    const auto ended = changes_.extract(call.number);
    if (!ended) return;
    const Change& change = ended.mapped();
    changers_[call.thread] = {.change = change, .changed_us = context.now_us()};
    const auto time_of = [](const auto& entry) { return entry.second.changed_us; };
    if (changers_.size() > kChangersMax) changers_.erase(std::ranges::min_element(changers_, {}, time_of));
    if (std::ranges::none_of(pauses_, [&change](const auto& pause) { return change.blocks_move(pause.second); }))
        return;
    outside_.insert(call.thread);
    for (const uint64_t directory : {change.from, change.to}) {
        closed_.insert(directory);
        mount_.kernel_attributes.drop(directory, context);
    }
    mount_.kernel_attributes.send(context);
}

bool DirectoryLocks::holds(const Call& call, const EntryName& asked, uint64_t directory) {
    if (!closed_.contains(directory) || !outside_.contains(call.thread)) return false;
    held_.emplace_back(call, asked);
    return true;
}

bool DirectoryLocks::has_change_in_flight(uint64_t parent) const {
    return std::ranges::any_of(changes_, [parent](const auto& entry) { return entry.second.blocks_move(parent); });
}

bool DirectoryLocks::has_call(uint32_t thread) const {
    return mount_.calls.has_later_call({.thread = thread}, [](const Call&) { return true; });
}

bool DirectoryLocks::is_delayed(uint32_t thread, const Changer& changer, const Context& context) const {
    const auto is_slow_lookup = [&](const Call& call) {
        return call.kind == pb::KernelCall::kQuestion && call.since_us < changer.changed_us + kChangerUs &&
               call.since_us + kSlowLookupUs <= context.now_us();
    };
    return changer.cpu.is_waiting() || mount_.calls.has_later_call({.thread = thread}, is_slow_lookup);
}

bool DirectoryLocks::has_delayed_rival(uint32_t mover, uint64_t parent, const Context& context) const {
    const auto waits = [&](uint32_t thread) { return is_delayed(thread, changers_.at(thread), context); };
    return has_change_in_flight(parent) || std::ranges::any_of(rivals_of(mover, parent, context), waits);
}

bool DirectoryLocks::has_rival_in_call(uint32_t mover, uint64_t parent, const Context& context) const {
    return has_change_in_flight(parent) ||
           std::ranges::any_of(rivals_of(mover, parent, context), [this](uint32_t thread) { return has_call(thread); });
}

bool DirectoryLocks::has_rival(uint32_t mover, uint64_t parent, const Context& context) const {
    return has_change_in_flight(parent) || !rivals_of(mover, parent, context).empty();
}

std::vector<uint32_t> DirectoryLocks::rivals_of(uint32_t mover, uint64_t parent, const Context& context) const {
    std::set<uint32_t> harmless = {mover};
    for (const auto& [call, asked] : held_) harmless.insert(call.thread);
    std::vector<uint32_t> rivals;
    for (const auto& [thread, changer] : changers_) {
        if (changer.idle_probes >= kIdleProbes || !changer.change.blocks_move(parent) || harmless.contains(thread))
            continue;
        if (context.now_us() < changer.changed_us + kChangerUs || is_delayed(thread, changer, context))
            rivals.push_back(thread);
    }
    return rivals;
}

void DirectoryLocks::probe_rivals(uint32_t mover, uint64_t parent, Context& context) {
    pb::ForgetCached request;
    for (const uint32_t thread : rivals_of(mover, parent, context)) request.add_probed_threads(thread);
    if (request.probed_threads().empty()) return;
    const auto probed = [this](const Message& reply, Context&) {
        for (const pb::ThreadState& state : reply->kernel_reply().threads()) {
            const auto found = changers_.find(state.thread());
            if (found == changers_.end()) continue;
            const bool is_idle = state.activity() == pb::ThreadState::IDLE && !has_call(state.thread());
            found->second.idle_probes = is_idle ? found->second.idle_probes + 1 : 0;
            found->second.cpu.note(state);
        }
    };
    mount_.requests.ask_kernel(std::move(request), probed, context, kNoTimeoutUs);
}

void DirectoryLocks::begin_pause(uint32_t mover, uint64_t parent) {
    pauses_[mover] = parent;
    outside_.erase(mover);
}

void DirectoryLocks::end_pause(uint32_t mover, Context& context) {
    const bool is_overdue = !held_.empty() && context.now_us() >= held_.front().first.since_us + kLocksHoldMaxUs;
    if (pauses_.erase(mover) == 0 || (!pauses_.empty() && !is_overdue)) return;
    closed_.clear();
    outside_.clear();
    for (const auto& [call, asked] : std::exchange(held_, {})) mount_.names.serve_again(call, asked, context);
}

}  // namespace sandstore

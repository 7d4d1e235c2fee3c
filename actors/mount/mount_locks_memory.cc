// Locks on files that programs change through shared mappings (database_files.h).
#include <algorithm>

#include "actors/mount/database_files.h"
#include "actors/mount/mount.h"

namespace sandstore {
namespace {

constexpr size_t kInspectedThreadsMax = 16;  // With more, the file counts as mapped.

}  // namespace

// The next holder sees what was written under the lock.
void MountLocks::store_before(const LockStep& step, const Next& next, Context& context) {
    const uint64_t inode = step.lock.inode();
    const HeldLocks& held = locks_.at(inode).owners[{step.lock.owner(), step.lock.whole_file()}].held;
    const auto& [directory, name] = mount_.kernel.last_name_of(inode);
    const std::optional<uint64_t> presence = presence_byte_of(name);
    const bool uses_memory = presence && held.type_at(*presence) == pb::LOCK_TYPE_READ;
    // Another mount may now open the database, although this program has not closed its log yet.
    if (uses_memory && step.kind == LockStep::Kind::kRelease && HeldLocks::covers(step.lock, *presence))
        return mount_.writes.after_all_stored(directory, next, context);
    // Before the unlock of a close, which has no call, the kernel has written the dirty pages back.
    const File* file = mount_.files.find_file(inode);
    const auto may_be_mapped = [this](const auto& opener) {
        const Handle& handle = mount_.files.handle_at(opener.first);
        return handle.reads && handle.writes;
    };
    if (uses_memory || step.call.number == 0 || file == nullptr || std::ranges::none_of(file->openers, may_be_mapped) ||
        !held.is_exclusion_ended_by(step.lock)) {
        return mount_.writes.after_stored(inode, next, context);
    }
    pb::ForgetCached request;
    request.mutable_step()->set_kind(pb::InodeStep::DROP_PAGES);  // This writes the dirty ones back first.
    request.mutable_step()->set_inode(inode);
    std::set<uint32_t> threads = {step.call.thread};
    for (const auto& [handle, thread] : file->openers) {
        if (mount_.files.handle_at(handle).writes) threads.insert(thread);
    }
    request.mutable_step()->set_only_if_mapped(threads.size() <= kInspectedThreadsMax);
    request.mutable_step()->mutable_threads()->Add(threads.begin(), threads.end());
    const auto written = [this, inode, next](const Message&, Context& turn) {
        mount_.sizes.note_dropped_pages(inode);
        mount_.writes.after_stored(inode, next, turn);
    };
    const auto drop = [this, inode, request, written](Context& turn) {
        mount_.sizes.note_dropped_pages(inode);
        mount_.requests.ask_kernel(request, written, turn, kNoTimeoutUs);
    };
    mount_.sizes.after_eviction(inode, drop, context);
}

bool MountLocks::is_held_here(const pb::Lock& presence) const {
    return std::ranges::any_of(locks_.at(presence.inode()).owners, [&presence](const auto& entry) {
        const auto& [key, owner] = entry;
        return !key.second && !owner.is_lost && owner.held.type_at(presence.begin()) != pb::LOCK_TYPE_NONE;
    });
}

void MountLocks::note_conflict(const LockStep& step) {
    if (!is_presence_lock(mount_.kernel.last_name_of(step.lock.inode()).second, step.lock)) return;
    mount_.files.handle_at(step.call.handle).first_user =
        is_held_here(step.lock) ? Handle::FirstUser::kHere : Handle::FirstUser::kElsewhere;
}

// A program may only join users on this mount. Waiting for the others would not do: it has already decided not to
// initialize the memory, and a mount that dies leaves an outdated copy.
MountLocks::Admission MountLocks::admit_to_memory(const LockStep& step, Context& context) {
    const uint64_t inode = step.lock.inode();
    const std::string& name = mount_.kernel.last_name_of(inode).second;
    if (step.lock.type() != pb::LOCK_TYPE_READ || !is_presence_lock(name, step.lock) || is_held_here(step.lock))
        return Admission::kGranted;
    // SQLite starts over after a refusal. LMDB fails, and other programs use its names and its byte too.
    const Handle::FirstUser first = mount_.files.handle_at(step.call.handle).first_user;
    if (step.lock.begin() == kLmdbPresenceByte && first != Handle::FirstUser::kElsewhere)
        return first == Handle::FirstUser::kHere ? Admission::kIfAlone : Admission::kGranted;
    if (std::exchange(last_refused_, inode) != inode)
        context.warn("Refusing a database that another mount uses through shared memory", {{"name", name}});
    return Admission::kRefused;
}

uint64_t MountLocks::locked_database_of(const EntryName& name) const {
    const auto first = locked_names_.lower_bound({{name.first, ""}, 0});
    if (name.first == 0 || first == locked_names_.end() || first->first.first != name.first) return 0;
    for (std::string& sibling : lock_names_of(name.second)) {
        const EntryName wanted(name.first, std::move(sibling));
        const auto found = locked_names_.lower_bound({wanted, 0});
        if (found != locked_names_.end() && found->first == wanted) return found->second;
    }
    return 0;
}

}  // namespace sandstore

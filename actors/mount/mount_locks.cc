// File locks, and what happens when the cluster has released them.
//
// Requests to the cluster have no timeout, so their outcome is always known. The kernel's call can end earlier, by a
// signal or a timeout; a lock that is granted after that is undone.
#include "actors/mount/mount_locks.h"

#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/mount/mount.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

pb::Status lost_lock_status() {
    return make_status(pb::STATUS_EIO, "a lock on the file was lost; unlock or close the file and lock it again");
}

// --- Calls -----------------------------------------------------------------------------------------------------------

void MountLocks::lock(const Call& call, const pb::KernelLock& request, Context& context) {
    if (request.test()) {
        pb::Query query;
        *query.mutable_test_lock()->mutable_lock() = request.lock();
        const auto tested = [this, call](const Message& answered, Context& turn) {
            pb::KernelReply reply;
            *reply.mutable_status() = status_of_answer(answered);
            if (answered->query_result().has_lock()) *reply.mutable_lock() = answered->query_result().lock();
            mount_.calls.answer(call, std::move(reply), turn);
        };
        return mount_.requests.ask(message_of(std::move(query)), tested, context);
    }
    mount_.calls.stall(call, context);
    LockStep step;
    step.call = call;
    step.lock = request.lock();
    step.wait = request.wait();
    if (request.wait() && !restored_waits_.empty()) {
        if (const auto wait = restored_waits_.extract(request.lock().SerializeAsString()))
            return await_grant(std::move(step), wait.mapped(), context);
    }
    if (request.lock().type() == pb::LOCK_TYPE_NONE) {
        step.kind = LockStep::Kind::kRelease;
        step.done = [this, call](Context& turn) { mount_.calls.answer(call, pb::Status(), turn); };
    }
    add_lock_step(std::move(step), context);
}

void MountLocks::unlock_description(uint64_t inode, const pb::CloseFile& request, Context& context) {
    // Locks of a process have ended with its close(2). What is left belongs to the open file description.
    if (request.unlock()) unlock_all(inode, {request.lock_owner(), true}, 0, nullptr, context);
    std::vector<OwnerKey> owners;
    if (const auto locks = locks_.find(inode); locks != locks_.end() && !planted("description-lock-kept")) {
        for (const auto& [key, owner] : locks->second.owners) {
            if (!key.second && owner.handle == request.handle()) owners.push_back(key);
        }
    }
    for (const OwnerKey& owner : owners) unlock_all(inode, owner, request.handle(), nullptr, context);
}

// With a handle, the locks stay if the owner has since locked through another one. `next` may be null.
void MountLocks::unlock_all(uint64_t inode, OwnerKey owner, uint64_t handle, Next next, Context& context) {
    const auto locks = locks_.find(inode);
    if (locks == locks_.end() || !locks->second.owners.contains(owner)) {
        if (next) next(context);
        return;
    }
    LockStep step;
    step.kind = LockStep::Kind::kRelease;
    step.lock.set_inode(inode);
    step.lock.set_owner(owner.first);
    step.lock.set_whole_file(owner.second);
    step.closed_handle = handle;
    step.done = std::move(next);
    add_lock_step(std::move(step), context);
}

// Returns false if the call is not waiting for a lock that another owner holds.
bool MountLocks::cancel_wait(uint64_t call, Context& context) {
    const auto is_call = [call](const auto& wait) { return wait.second.call.number == call; };
    const auto found = std::ranges::find_if(waits_, is_call);
    if (found == waits_.end()) return false;
    if (planted("lock-wait-ignores-signal")) return true;
    LockStep step = std::move(found->second);
    step.kind = LockStep::Kind::kCancel;
    step.waiting = found->first;
    waits_.erase(found);
    mount_.calls.answer(step.call, make_status(pb::STATUS_EINTR), context);
    add_lock_step(std::move(step), context);
    return true;
}

// A wait also ends when the registration does. So the lock is requested again, which changes nothing if it is held.
void MountLocks::end_waits(const pb::Changes& changes, Context& context) {
    std::vector<LockStep> ended;
    for (auto at = waits_.begin(); at != waits_.end() && at->first <= changes.index();) {
        if (std::ranges::find(changes.waiting(), at->first) != changes.waiting().end()) {
            ++at;
            continue;
        }
        ended.push_back(std::move(at->second));
        at = waits_.erase(at);
    }
    for (LockStep& step : ended) add_lock_step(std::move(step), context);
}

// --- Steps -----------------------------------------------------------------------------------------------------------

void MountLocks::add_lock_step(LockStep step, Context& context) {
    const uint64_t inode = step.lock.inode();
    const auto [locks, is_new] = locks_.try_emplace(inode);
    if (is_new) {
        locks->second.name = mount_.kernel.last_name_of(inode);
        locked_names_.emplace(locks->second.name, inode);
    }
    locks->second.steps.push_back(std::move(step));
    run_lock_steps(inode, context);
}

void MountLocks::run_lock_steps(uint64_t inode, Context& context) {
    FileLocks& locks = locks_.at(inode);
    if (locks.is_busy) return;
    if (locks.steps.empty()) {
        std::erase_if(locks.owners, [](const auto& owner) { return owner.second.held.empty(); });
        if (!locks.owners.empty()) return;
        locked_names_.erase({locks.name, inode});
        locks_.erase(inode);
        return;
    }
    locks.is_busy = true;
    const LockStep step = std::move(locks.steps.front());
    locks.steps.pop_front();
    if (step.kind == LockStep::Kind::kRelease && planted("unlock-before-store")) return send_lock_step(step, context);
    store_before(
        step, [this, step](Context& turn) { send_lock_step(step, turn); }, context);
}

void MountLocks::end_lock_step(const LockStep& step, Context& context) {
    const uint64_t inode = step.lock.inode();
    FileLocks& locks = locks_.at(inode);
    if (step.kind == LockStep::Kind::kRelease) {
        LockOwner& owner = locks.owners[{step.lock.owner(), step.lock.whole_file()}];
        owner.held.set(step.lock);
        owner.is_lost = owner.is_lost && !owner.held.empty();
    }
    locks.is_busy = false;
    // A new turn bounds the recursion when many steps need no request.
    if (locks.steps.empty()) {
        run_lock_steps(inode, context);
    } else {
        const auto next = [this, inode](Context& turn) {
            if (locks_.contains(inode)) run_lock_steps(inode, turn);
        };
        mount_.requests.after(0, next, context);
    }
    if (step.done) step.done(context);
}

// Makes the cluster's state of the lock's range what the kernel was told, before any other step runs.
void MountLocks::undo_lock(const pb::Lock& lock) {
    FileLocks& locks = locks_.at(lock.inode());
    const LockOwner& owner = locks.owners[{lock.owner(), lock.whole_file()}];
    if (owner.is_lost || planted("abandoned-lock-kept")) return;
    for (pb::Lock& request : owner.held.undo(lock)) {
        LockStep& step = locks.steps.emplace_front();
        step.kind = LockStep::Kind::kRestore;
        step.lock = std::move(request);
    }
}

void MountLocks::send_lock_step(LockStep step, Context& context) {
    const LockOwner& owner = locks_.at(step.lock.inode()).owners[{step.lock.owner(), step.lock.whole_file()}];
    const bool acquires = step.kind == LockStep::Kind::kAcquire;
    // An owner that has lost a lock may act on what it read under it, so it gets no other before it has unlocked.
    if (acquires && owner.is_lost) mount_.calls.answer(step.call, lost_lock_status(), context);
    if (acquires && !mount_.calls.has_ended(step.call)) {
        const Admission admission = admit_to_memory(step, context);
        step.is_probe = admission == Admission::kIfAlone;
        if (admission == Admission::kRefused) mount_.calls.answer(step.call, make_status(pb::STATUS_EAGAIN), context);
    }
    if (acquires && mount_.calls.has_ended(step.call)) {
        if (step.has_waited) undo_lock(step.lock);
        return end_lock_step(step, context);
    }
    if (step.closed_handle != 0 && step.closed_handle != owner.handle) {
        step.kind = LockStep::Kind::kCancel;  // Ends without changing what is held.
        return end_lock_step(step, context);
    }
    if (step.kind == LockStep::Kind::kRestore && owner.is_lost) return end_lock_step(step, context);
    const bool holds_nothing = step.kind == LockStep::Kind::kRelease && owner.held.empty();
    if (holds_nothing || (!mount_.registration.is_registered() && !acquires)) return end_lock_step(step, context);
    if (!mount_.registration.is_registered()) {
        return mount_.registration.after_renewal([this, step](Context& turn) { send_lock_step(step, turn); }, context);
    }
    request_lock(std::move(step), context);
}

void MountLocks::request_lock(LockStep step, Context& context) {
    pb::Mutation mutation;
    if (step.kind == LockStep::Kind::kCancel) {
        mutation.mutable_lock_file()->set_stop_waiting(step.waiting);
    } else {
        *mutation.mutable_lock_file()->mutable_lock() = step.lock;
        mutation.mutable_lock_file()->set_wait(step.wait && !step.is_probe);
        if (step.is_probe) mutation.mutable_lock_file()->mutable_lock()->set_type(pb::LOCK_TYPE_WRITE);
    }
    const auto answered = [this, step = std::move(step), registration = mount_.registration.epoch()](
                              const Message& reply, Context& turn) { on_lock_reply(step, registration, reply, turn); };
    mount_.requests.ask(message_of(std::move(mutation)), answered, context, kNoTimeoutUs);
}

void MountLocks::on_lock_reply(LockStep step, uint64_t registration, const Message& reply, Context& context) {
    const pb::Status status = status_of_answer(reply);
    const bool acquires = step.kind == LockStep::Kind::kAcquire;
    const auto again = [this, step](Context& turn) { send_lock_step(step, turn); };
    const bool is_held_back = status.code() == pb::STATUS_ENOSPC && !acquires;
    if (is_temporary(status) || is_held_back) return mount_.requests.after(kRetryUs, again, context);
    if (status.code() == pb::STATUS_ENOLCK && !std::exchange(step.has_renewed, true)) {
        // Either there are too many locks, or the registration has ended. A renewal tells which.
        return mount_.registration.after_renewal([this, step](Context& turn) { send_lock_step(step, turn); }, context);
    }
    const bool is_done = status.code() == pb::STATUS_OK;
    if (step.kind == LockStep::Kind::kCancel && !is_done) undo_lock(step.lock);  // It was granted in the meantime.
    if (step.kind == LockStep::Kind::kRestore && status.code() == pb::STATUS_EAGAIN) {
        locks_.at(step.lock.inode()).owners[{step.lock.owner(), step.lock.whole_file()}].is_lost = true;
    }
    if (acquires && !is_done) {
        if (status.code() == pb::STATUS_EAGAIN && !mount_.calls.has_ended(step.call)) note_conflict(step);
        if (step.has_waited) undo_lock(step.lock);
        mount_.calls.answer(step.call, status, context);
    }
    if (!acquires || !is_done) return end_lock_step(step, context);
    if (std::exchange(step.is_probe, false)) {
        step.has_waited = true;
        return registration == mount_.registration.epoch() ? request_lock(std::move(step), context)
                                                           : send_lock_step(std::move(step), context);
    }
    const uint64_t waiting = reply->mutation_result().waiting();
    if (waiting == 0) return on_lock_granted(step, registration, reply->mutation_result().index(), context);
    await_grant(step, waiting, context);
    end_lock_step(step, context);
}

void MountLocks::await_grant(LockStep step, uint64_t waiting, Context& context) {
    step.has_waited = true;
    step.has_renewed = false;
    mount_.calls.end_stall(step.call);
    waits_[waiting] = step;
    if (mount_.calls.has_ended(step.call) || mount_.calls.is_interrupted(step.call)) {
        cancel_wait(step.call.number, context);
    } else if (waiting <=
               mount_.watch.seen_index()) {  // The wait may be over, and the next change may be long in coming.
        pb::Query query;
        query.mutable_watch_changes();
        const auto listed = [this](const Message& waits, Context& turn) {
            if (status_of_answer(waits).code() == pb::STATUS_OK) end_waits(waits->query_result().changes(), turn);
        };
        mount_.requests.ask(message_of(std::move(query)), listed, context, kNoTimeoutUs);
    }
}

// Earlier holders have stored their writes before they unlocked, and a write to a leased file is acknowledged only when
// this mount has heard of it. Every open file counts, because a lock on one file often protects another.
bool MountLocks::has_heard_of_open_files(const Context& context) {
    constexpr size_t kCheckedFilesMax = 32;
    const auto files = mount_.files.all();
    const auto is_leased = [&](const auto& file) { return mount_.leases.time_left_us(file.first, context) != 0; };
    return !files.empty() && files.size() <= kCheckedFilesMax && std::ranges::all_of(files, is_leased);
}

// The program continues when the kernel has dropped all that earlier holders changed.
void MountLocks::on_lock_granted(const LockStep& step, uint64_t registration, uint64_t index, Context& context) {
    if (mount_.watch.seen_index() < index && !mount_.calls.has_ended(step.call) &&
        registration == mount_.registration.epoch() && !has_heard_of_open_files(context) &&
        !planted("lock-without-catching-up")) {
        const auto heard = [this, step, registration, index](const Message& reply, Context& turn) {
            const pb::Status status = status_of_answer(reply);
            if (status.code() != pb::STATUS_OK && !is_temporary(status)) mount_.calls.answer(step.call, status, turn);
            const auto again = [this, step, registration, index](Context& later) {
                on_lock_granted(step, registration, index, later);
            };
            if (status.code() == pb::STATUS_OK && mount_.watch.seen_index() >= index) return again(turn);
            mount_.requests.after(kRetryUs, again, turn);
        };
        return mount_.watch.ask_for_changes(mount_.watch.seen_index(), 0, heard, context);
    }
    const auto grant = [this, step, registration](Context& turn) {
        if (registration != mount_.registration.epoch()) {
            LockStep again = step;
            again.has_waited = true;  // The request may have been applied under the new registration.
            return send_lock_step(std::move(again), turn);
        }
        if (mount_.calls.has_ended(step.call)) {
            undo_lock(step.lock);
        } else {
            LockOwner& owner = locks_.at(step.lock.inode()).owners[{step.lock.owner(), step.lock.whole_file()}];
            owner.held.set(step.lock);
            owner.handle = step.call.handle;
            mount_.calls.answer(step.call, pb::Status(), turn);
        }
        end_lock_step(step, turn);
    };
    if (planted("lock-before-invalidation")) return grant(context);
    mount_.watch.after_invalidated(grant, context);
}

// --- Fencing ---------------------------------------------------------------------------------------------------------

bool MountLocks::needs_fence(uint64_t inode) const {
    const auto is_locked = [this](uint64_t file) {
        const auto locks = locks_.find(file);
        const auto is_holding = [](const auto& owner) { return !owner.second.held.empty(); };
        return locks != locks_.end() && std::ranges::any_of(locks->second.owners, is_holding);
    };
    return mount_.watch.feature_level() >= kFencingLevel &&
           (is_locked(inode) || is_locked(locked_database_of(mount_.kernel.last_name_of(inode))));
}

// The whole file is fenced off, because a program can write through another descriptor than the one that it locked.
bool MountLocks::is_fenced_off(uint64_t inode, uint64_t handle) const {
    const auto is_lost = [](const auto& owner) { return owner.second.is_lost; };
    const uint64_t database = locked_database_of(mount_.kernel.last_name_of(inode));
    if (database != 0 && std::ranges::any_of(locks_.at(database).owners, is_lost)) return true;
    const auto locks = locks_.find(inode);
    if (locks == locks_.end()) return false;
    const auto holds_new_lock = [handle](const auto& owner) {
        return owner.second.handle == handle && !owner.second.is_lost && !owner.second.held.empty();
    };
    const auto& owners = locks->second.owners;
    return has_lost_lock(inode, handle) ||
           (std::ranges::any_of(owners, is_lost) && std::ranges::none_of(owners, holds_new_lock));
}

bool MountLocks::has_lost_lock(uint64_t inode, uint64_t handle) const {
    const auto locks = locks_.find(inode);
    const auto is_lost = [handle](const auto& owner) { return owner.second.is_lost && owner.second.handle == handle; };
    return locks != locks_.end() && std::ranges::any_of(locks->second.owners, is_lost);
}

void MountLocks::lose_all_locks(Context& context) {
    if (planted("lost-lock-unnoticed")) return;
    for (auto& [inode, locks] : locks_) {
        for (auto& [key, owner] : locks.owners) owner.is_lost = !owner.held.empty();
    }
    std::vector<uint64_t> fenced;
    for (const auto& [inode, file] : mount_.files.all()) {
        if (is_fenced_off(inode, 0)) fenced.push_back(inode);
    }
    for (const uint64_t inode : fenced) {
        if (!mount_.writes.is_dirty(inode)) continue;
        mount_.writes.fail_writes(inode, lost_lock_status(), context);
        mount_.writes.continue_storing(inode, context);
    }
}

// --- Handover --------------------------------------------------------------------------------------------------------

bool MountLocks::is_idle() const {
    const auto is_active = [](const auto& file) { return file.second.is_busy || !file.second.steps.empty(); };
    return std::ranges::none_of(locks_, is_active);
}

void MountLocks::save(SavedState* state) const {
    for (const auto& [inode, locks] : locks_) {
        SavedState::FileLocks& file = *state->add_locks();
        file.set_inode(inode);
        save_value(locks.name, file.mutable_name());
        for (const auto& [key, owner] : locks.owners) {
            SavedState::LockOwner& saved = *file.add_owners();
            saved.set_owner(key.first);
            saved.set_whole_file(key.second);
            for (pb::Lock& lock : owner.held.all()) *saved.add_held() = std::move(lock);
            saved.set_handle(owner.handle);
            saved.set_is_lost(owner.is_lost);
        }
    }
    for (const auto& [number, step] : waits_) {
        SavedState::Wait& saved = *state->add_waits();
        saved.set_number(number);
        *saved.mutable_lock() = step.lock;
    }
}

void MountLocks::restore(const SavedState& state) {
    for (const SavedState::FileLocks& file : state.locks()) {
        FileLocks& locks = locks_[file.inode()];
        locks.name = restored(file.name());
        locked_names_.emplace(locks.name, file.inode());
        for (const SavedState::LockOwner& saved : file.owners()) {
            LockOwner& owner = locks.owners[{saved.owner(), saved.whole_file()}];
            for (const pb::Lock& lock : saved.held()) owner.held.set(lock);
            owner.handle = saved.handle();
            owner.is_lost = saved.is_lost();
        }
    }
    for (const SavedState::Wait& saved : state.waits())
        restored_waits_.emplace(saved.lock().SerializeAsString(), saved.number());
}

}  // namespace sandstore

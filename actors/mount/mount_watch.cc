// What others do: changes, removed files that are open here, locks.
#include <algorithm>

#include "actors/mount/mount_actor.h"
#include "runtime/message_of.h"

namespace sandstore {

// --- Being known to the cluster --------------------------------------------------------------------------------------

// Says which of the removed files are open here. Files that were being made while their removal was heard of may be
// among them: their calls have to end first.
void MountActor::keep_files(Context& context) {
    keep_again_ = keeping_;
    if (std::exchange(keeping_, true)) return;
    pb::Mutation mutation;
    pb::KeepFiles& keep = *mutation.mutable_keep_files();
    if (removed_.empty()) {
        keep.set_seen_index(seen_index_);
    } else if (may_acknowledge()) {
        keep.set_seen_index(removed_up_to_);
        for (const uint64_t inode : std::exchange(removed_, {})) {
            File* file = find_file(inode);
            if (file != nullptr && !std::exchange(file->is_kept, true)) keep.add_opened(inode);
        }
    }
    for (const uint64_t inode : std::exchange(closed_, {})) keep.add_closed(inode);
    ask(
        message_of(std::move(mutation)),
        [this](const Message& reply, Context& turn) { on_kept(status_of_answer(reply), turn); }, context);
}

void MountActor::on_kept(const pb::Status& status, Context& context) {
    keeping_ = false;
    if (starter_.request_id != 0) {
        pb::StatusReply ready;
        *ready.mutable_status() = status;
        context.reply(std::exchange(starter_, {}), message_of(std::move(ready)));
        if (status.code() != pb::STATUS_OK) return;
        watch(context);
        context.arm_timer(kRenewUs, kRenewTimer);
    } else if (status.code() != pb::STATUS_OK) {
        context.warn("File locks and unlinked open files may be lost", {{"why", status.message()}});
    }
    if (keep_again_) keep_files(context);
}

// --- Hearing of changes ----------------------------------------------------------------------------------------------

void MountActor::watch(Context& context) {
    pb::Query query;
    query.mutable_watch_changes()->set_after_index(seen_index_);
    ask(
        message_of(std::move(query)), [this](const Message& reply, Context& turn) { on_changes(reply, turn); }, context,
        kWatchUs);
}

void MountActor::on_changes(const Message& reply, Context& context) {
    if (leaving_) return;
    const pb::StatusCode code = status_of_answer(reply).code();
    if (code == pb::STATUS_OK) hear(reply->query_result().changes(), context);
    const bool quiet = code == pb::STATUS_OK || code == pb::STATUS_DEADLINE_EXCEEDED;
    context.arm_timer(quiet ? kWatchPauseUs : kWatchRetryUs, kWatchTimer);
}

void MountActor::hear(const pb::Changes& changes, Context& context) {
    seen_index_ = std::max(seen_index_, changes.index());
    if (changes.lost()) {  // The kernel remembers names and attributes for a while at most.
        // After a forced recovery the log can be shorter than it was.
        seen_index_ = changes.index();
        removed_up_to_ = std::min(removed_up_to_, seen_index_);
        contents_.clear();
        plain_.clear();
        directories_.clear();
    }
    if (changes.lost() || !changes.changes().empty()) ++changes_heard_;
    for (const pb::Changes::Change& change : changes.changes()) {
        if (change.name().empty()) {
            forget(change.inode());
        } else {
            directories_.erase(change.inode());
        }
    }
    if (!changes.changes().empty()) {
        pb::ForgetCached forgotten;
        *forgotten.mutable_changes() = changes.changes();
        context.send(pb::PORT_KERNEL, message_of(std::move(forgotten)));
    }
    end_waits(changes, context);
    if (changes.removed().empty()) return;
    removed_.insert(removed_.end(), changes.removed().begin(), changes.removed().end());
    removed_up_to_ = std::max(removed_up_to_, changes.index());
    removed_barrier_ = next_call_;
    if (may_acknowledge()) keep_files(context);
}

// --- Locks -----------------------------------------------------------------------------------------------------------

void MountActor::lock(const Call& call, const pb::KernelLock& request, Context& context) {
    if (request.test()) {
        pb::Query query;
        *query.mutable_test_lock()->mutable_lock() = request.lock();
        const auto tested = [this, call](const Message& answered, Context& turn) {
            pb::KernelReply reply;
            *reply.mutable_status() = status_of_answer(answered);
            if (answered->query_result().has_lock()) *reply.mutable_lock() = answered->query_result().lock();
            answer(call, std::move(reply), turn);
        };
        return ask(message_of(std::move(query)), tested, context);
    }
    // What was written under a lock is seen by whoever gets it next.
    const auto send = [this, call, lock = request.lock(), wait = request.wait()](Context& turn) {
        ask_for_lock(call, lock, wait, turn);
    };
    after_stored(request.lock().inode(), send, context);
}

void MountActor::ask_for_lock(const Call& call, const pb::Lock& lock, bool wait, Context& context) {
    pb::Mutation mutation;
    *mutation.mutable_lock_file()->mutable_lock() = lock;
    mutation.mutable_lock_file()->set_wait(wait);
    ask(
        message_of(std::move(mutation)),
        [this, call, lock](const Message& reply, Context& turn) { on_lock(call, lock, reply, turn); }, context);
}

void MountActor::on_lock(const Call& call, const pb::Lock& lock, const Message& reply, Context& context) {
    const pb::Status status = status_of_answer(reply);
    const std::pair<uint64_t, uint64_t> owner{lock.inode(), lock.owner()};
    const uint64_t number = reply->mutation_result().waiting();
    if (status.code() == pb::STATUS_OK && lock.type() != pb::LOCK_TYPE_NONE) {
        lock_owners_.insert(owner);
    }
    if (status.code() != pb::STATUS_OK || lock.type() == pb::LOCK_TYPE_NONE) return answer(call, status, context);
    if (number == 0) return grant(call, reply->mutation_result().index(), context);
    waits_[number] = {call, lock};
    if (number <= seen_index_) ask_for_waits(context);
}

// Whoever had the lock before may have written: that is heard of before this client looks.
void MountActor::grant(const Call& call, uint64_t index, Context& context) {
    if (seen_index_ >= index) return answer(call, pb::Status(), context);
    pb::Query query;
    query.mutable_watch_changes()->set_after_index(seen_index_);
    ask(
        message_of(std::move(query)),
        [this, call](const Message& reply, Context& turn) {
            const pb::Status status = status_of_answer(reply);
            if (status.code() == pb::STATUS_OK) hear(reply->query_result().changes(), turn);
            answer(call, status, turn);
        },
        context);
}

// That it waits no more may also mean that the cluster has forgotten this client meanwhile. So it asks once more, which
// changes nothing when the lock is there.
void MountActor::end_waits(const pb::Changes& changes, Context& context) {
    for (auto at = waits_.begin(); at != waits_.end() && at->first <= changes.index();) {
        if (std::ranges::find(changes.waiting(), at->first) != changes.waiting().end()) {
            ++at;
            continue;
        }
        ask_for_lock(at->second.call, at->second.lock, true, context);
        at = waits_.erase(at);
    }
}

// The next change may be long in coming.
void MountActor::ask_for_waits(Context& context) {
    pb::Query query;
    query.mutable_watch_changes();
    ask(
        message_of(std::move(query)),
        [this](const Message& reply, Context& turn) {
            if (status_of_answer(reply).code() == pb::STATUS_OK) end_waits(reply->query_result().changes(), turn);
        },
        context);
}

void MountActor::unlock_all_of(uint64_t inode, uint64_t owner, bool whole_file, Next next, Context& context) {
    if (!lock_owners_.contains({inode, owner})) return next(context);
    lock_owners_.erase({inode, owner});
    pb::Mutation mutation;
    pb::Lock& lock = *mutation.mutable_lock_file()->mutable_lock();
    lock.set_inode(inode);
    lock.set_owner(owner);
    lock.set_whole_file(whole_file);
    ask(
        message_of(std::move(mutation)), [next = std::move(next)](const Message&, Context& turn) { next(turn); },
        context);
}

void MountActor::interrupt(uint64_t call, Context& context) {
    const auto found =
        std::ranges::find_if(waits_, [call](const auto& wait) { return wait.second.call.number == call; });
    if (found == waits_.end()) {
        interrupted_.insert(call);
        return end_interrupted(context);
    }
    pb::Mutation mutation;
    mutation.mutable_lock_file()->set_stop_waiting(found->first);
    const auto stopped = [this, number = found->first](const Message& reply, Context& turn) {
        const auto waits = waits_.find(number);
        // If it no longer waits it has the lock, and hears of that.
        if (status_of_answer(reply).code() != pb::STATUS_OK || waits == waits_.end()) return;
        answer(waits->second.call, make_status(pb::STATUS_EINTR), turn);
        waits_.erase(waits);
    };
    ask(message_of(std::move(mutation)), stopped, context);
}

void MountActor::end_interrupted(Context& context) {
    for (auto at = interrupted_.begin(); at != interrupted_.end();) {
        const auto found = looking_.find(*at);
        const uint64_t waited_us = found == looking_.end() ? 0 : context.now_us() - found->second.since_us;
        if (found != looking_.end() && waited_us < kPatienceUs) {
            context.arm_timer(kPatienceUs - waited_us, kInterruptTimer);
            ++at;
            continue;
        }
        if (found != looking_.end()) answer(Call(found->second), make_status(pb::STATUS_EINTR), context);
        at = interrupted_.erase(at);
    }
}

}  // namespace sandstore

// Clients that have files open: what is removed stays for them (open_files.h), and so do their locks (lock_table.h).
#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/fs/prefetch.h"

namespace sandstore {

Outcome Namespace::keep_files(const pb::KeepFiles& request, const Occasion& when) {
    if (request.leave()) {
        end_client(when.session);
        return {};
    }
    if (Outcome outcome = check_registered(when.session); request.renew() && !outcome.ok()) return outcome;
    const auto gone = [this](uint64_t inode) { return !open_files_.is_removed(inode); };
    if (std::ranges::any_of(request.opened(), gone)) {
        return {pb::STATUS_ENOENT,
                "an unlinked open file was deleted because this client did not renew its lease in time"};
    }
    if (!open_files_.is_client(when.session) && open_files_.client_count() >= kOpenFilesClientsMax) {
        return {pb::STATUS_EBUSY, "too many clients have open files"};
    }
    open_files_.renew(when.session, when.clock_us + kOpenFilesClientUs);
    for (const uint64_t inode : request.opened()) open_files_.use(when.session, inode);
    for (const uint64_t inode : request.closed()) open_files_.stop_using(when.session, inode);
    // It cannot have seen what comes after this entry.
    open_files_.note_seen(when.session, std::min(request.seen_index(), when.index));
    return {};
}

Outcome Namespace::check_registered(uint64_t session) const {
    if (open_files_.is_client(session)) return {};
    return {pb::STATUS_ENOLCK, "this client has lost its file locks because it did not renew its lease in time"};
}

void Namespace::end_client(uint64_t session) {
    open_files_.leave(session);
    locks_.end_session(session);
}

void Namespace::expire_clients(uint64_t clock_us) {
    for (const uint64_t session : open_files_.expire(clock_us, kLeasesEndedPerCommand)) locks_.end_session(session);
}

// What nobody can have open any more goes the way of all that was removed.
void Namespace::forget_removed_files(size_t files_max) {
    const std::vector<uint64_t> unused = open_files_.take_unused(files_max);
    for (const uint64_t inode : unused) prefetch_file(*this, inode);
    for (const uint64_t inode : unused) remove_inode(inode);
    locks_.drop_ended(kLocksEndedPerCommand);
}

// --- Locks -----------------------------------------------------------------------------------------------------------

Outcome Namespace::lock_file(const pb::LockFile& request, const Occasion& when, pb::MutationResult* result) {
    if (request.stop_waiting() != 0) {
        if (locks_.stop_waiting(when.session, request.stop_waiting())) return {};
        return {pb::STATUS_ENOENT, "the client is no longer waiting for this lock"};
    }
    if (!open_files_.is_client(when.session)) {
        return {pb::STATUS_ENOLCK, "a client must register its open files before it can lock files"};
    }
    const uint64_t id = request.lock().inode();
    if (inodes_.find(id) == nullptr) return pb::STATUS_ESTALE;
    const LockTable::Lock lock = LockTable::lock_of(request.lock(), when.session);
    result->set_index(when.index);
    if (request.lock().type() == pb::LOCK_TYPE_NONE) {
        locks_.release(id, lock);
        return {};
    }
    const Outcome outcome = locks_.take(id, lock);
    if (outcome.code != pb::STATUS_EAGAIN || !request.wait()) return outcome;
    if (Outcome waits = locks_.wait(when.index, id, lock); !waits.ok()) return waits;
    result->set_waiting(when.index);
    return {};
}

Outcome Namespace::test_lock(const pb::TestLock& query, pb::QueryResult* result) const {
    const uint64_t id = query.lock().inode();
    if (inodes_.find(id) == nullptr) return pb::STATUS_ESTALE;
    const auto found = locks_.in_the_way(id, LockTable::lock_of(query.lock(), query.session_id()));
    if (found) LockTable::fill(id, *found, result->mutable_lock());
    return {};
}

void Namespace::watch_changes(const pb::WatchChanges& query, uint64_t applied_index, pb::QueryResult* result) const {
    pb::Changes& changes = *result->mutable_changes();
    changes.set_index(applied_index);
    changes.set_unregistered(!open_files_.is_client(query.session_id()));
    auto at = open_files_.unseen().upper_bound(OpenFiles::Removal{query.after_index(), UINT64_MAX});
    for (; at.valid(); at.next()) {
        if (changes.removed().size() >= static_cast<int>(kRemovedPerAnswerMax)) {
            // The rest comes with the next answer. An entry removes far fewer.
            changes.set_index(at.key().index - 1);
            break;
        }
        changes.add_removed(at.key().inode);
    }
    for (auto waiting = locks_.waiting().begin(); waiting.valid(); waiting.next()) {
        if (waiting.value().lock.session == query.session_id()) changes.add_waiting(waiting.key());
    }
}

}  // namespace sandstore

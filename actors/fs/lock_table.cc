#include "actors/fs/lock_table.h"

#include <algorithm>
#include <utility>

#include "actors/fs/limits.h"
#include "actors/state/state_hasher.h"
#include "runtime/check.h"

namespace sandstore {

namespace {

uint64_t add_lock(StateHasher hasher, const LockTable::Lock& lock) {
    hasher.add(lock.session).add(lock.owner).add(lock.begin).add(lock.end);
    return hasher.add(uint64_t{lock.process} << 2 | (lock.whole_file ? 2 : 0) | (lock.is_write ? 1 : 0)).value();
}

}  // namespace

uint64_t LockTable::hash_of(const Key& key, const Lock& lock) {
    return add_lock(StateHasher(StateHasher::Kind::kLock).add(1).add(key.inode).add(key.number), lock);
}

uint64_t LockTable::hash_of(uint64_t id, const Waiting& waiting) {
    return add_lock(StateHasher(StateHasher::Kind::kLock).add(2).add(id).add(waiting.inode), waiting.lock);
}

LockTable::Lock LockTable::lock_of(const pb::Lock& request, uint64_t session) {
    Lock lock;
    lock.session = session;
    lock.owner = request.owner();
    lock.whole_file = request.whole_file();
    lock.begin = lock.whole_file ? 0 : request.begin();
    lock.end = lock.whole_file || request.end() == 0 ? UINT64_MAX : request.end();
    lock.process = request.process();
    lock.is_write = request.type() == pb::LOCK_TYPE_WRITE;
    return lock;
}

void LockTable::fill(uint64_t inode, const Lock& lock, pb::Lock* answer) {
    answer->set_inode(inode);
    answer->set_whole_file(lock.whole_file);
    answer->set_owner(lock.owner);
    answer->set_type(lock.is_write ? pb::LOCK_TYPE_WRITE : pb::LOCK_TYPE_READ);
    answer->set_begin(lock.begin);
    answer->set_end(lock.end == UINT64_MAX ? 0 : lock.end);
    answer->set_process(lock.process);
}

// --- The tables ------------------------------------------------------------------------------------------------------

void LockTable::add(const Key& key, const Lock& lock) {
    const bool added = locks_.insert(key, lock) && by_session_.insert({lock.session, key}, {});
    SANDSTORE_CHECK(added, "lock ", key.number, " of inode ", key.inode);
    hash_ += hash_of(key, lock);
}

void LockTable::erase(const Key& key) {
    const Lock* lock = locks_.find(key);
    SANDSTORE_CHECK(lock != nullptr, "lock ", key.number, " of inode ", key.inode);
    hash_ -= hash_of(key, *lock);
    by_session_.erase(Place{lock->session, key});
    locks_.erase(key);
}

void LockTable::restore_waiting(uint64_t id, const Waiting& waiting) {
    const bool added = waiting_.insert(id, waiting);
    SANDSTORE_CHECK(added, "duplicate lock waiter ", id);
    hash_ += hash_of(id, waiting);
}

void LockTable::end_waiting(uint64_t id) {
    hash_ -= hash_of(id, *waiting_.find(id));
    waiting_.erase(id);
}

// --- Locking ---------------------------------------------------------------------------------------------------------

std::vector<LockTable::Lock> LockTable::all_in_the_way(uint64_t inode, const Lock& lock) const {
    std::vector<Lock> found;
    for (auto at = locks_.lower_bound(Key{inode, 0}); at.valid() && at.key().inode == inode; at.next()) {
        if (at.value().excludes(lock)) found.push_back(at.value());
    }
    return found;
}

std::optional<LockTable::Lock> LockTable::in_the_way(uint64_t inode, const Lock& lock) const {
    for (auto at = locks_.lower_bound(Key{inode, 0}); at.valid() && at.key().inode == inode; at.next()) {
        if (at.value().excludes(lock)) return at.value();
    }
    return std::nullopt;
}

// What the owner had in the range goes; what of it lay beyond stays, and grows together with an equal neighbour.
void LockTable::replace_range(uint64_t inode, const Lock& range, std::optional<Lock> by) {
    std::vector<std::pair<Key, Lock>> own;
    for (auto at = locks_.lower_bound(Key{inode, 0}); at.valid() && at.key().inode == inode; at.next()) {
        const Lock& lock = at.value();
        const bool touches = lock.begin <= range.end && range.begin <= lock.end;
        if (lock.is_of(range) && touches) own.emplace_back(at.key(), lock);
    }
    for (const auto& [key, lock] : own) {
        const bool joins = by && by->is_write == lock.is_write;
        if (!joins && !lock.overlaps(range)) continue;
        erase(key);
        if (joins) {
            by->begin = std::min(by->begin, lock.begin);
            by->end = std::max(by->end, lock.end);
            continue;
        }
        Lock part = lock;
        part.end = range.begin;
        if (lock.begin < range.begin) add({inode, next_number_++}, part);
        part = lock;
        part.begin = range.end;
        if (lock.end > range.end) add({inode, next_number_++}, part);
    }
    if (by) add({inode, next_number_++}, *by);
}

Outcome LockTable::take(uint64_t inode, const Lock& lock) {
    if (in_the_way(inode, lock)) return pb::STATUS_EAGAIN;
    if (locks_.size() >= kLocksMax) return pb::STATUS_ENOLCK;
    replace_range(inode, lock, lock);
    wake(inode);  // A write lock may have become a read lock.
    return {};
}

void LockTable::release(uint64_t inode, const Lock& range) {
    replace_range(inode, range, std::nullopt);
    wake(inode);
}

// --- Waiting ---------------------------------------------------------------------------------------------------------

// Along who is in whose way. Only byte ranges are watched, as on any Linux.
bool LockTable::would_wait_for_itself(uint64_t inode, const Lock& lock) const {
    if (lock.whole_file) return false;
    std::vector<Lock> owners = all_in_the_way(inode, lock);
    for (size_t i = 0; i < owners.size(); ++i) {
        const Lock owner = owners[i];
        if (owner.is_of(lock)) return true;
        for (auto at = waiting_.begin(); at.valid(); at.next()) {
            if (!at.value().lock.is_of(owner)) continue;
            for (const Lock& next : all_in_the_way(at.value().inode, at.value().lock)) {
                const auto same = [&next](const Lock& known) { return known.is_of(next); };
                if (std::ranges::none_of(owners, same)) owners.push_back(next);
            }
        }
    }
    return false;
}

Outcome LockTable::wait(uint64_t id, uint64_t inode, const Lock& lock) {
    if (waiting_.size() >= kWaitingLocksMax) return pb::STATUS_ENOLCK;
    if (would_wait_for_itself(inode, lock)) return pb::STATUS_EDEADLK;
    restore_waiting(id, {inode, lock});
    return {};
}

bool LockTable::stop_waiting(uint64_t session, uint64_t id) {
    const Waiting* waiting = waiting_.find(id);
    if (waiting == nullptr || waiting->lock.session != session) return false;
    end_waiting(id);
    return true;
}

// Those who came first have the first chance.
void LockTable::wake(uint64_t inode) {
    std::vector<uint64_t> ids;
    for (auto at = waiting_.begin(); at.valid(); at.next()) {
        if (at.value().inode == inode) ids.push_back(at.key());
    }
    for (const uint64_t id : ids) {
        const Lock lock = waiting_.find(id)->lock;
        if (in_the_way(inode, lock)) continue;
        end_waiting(id);
        replace_range(inode, lock, lock);
    }
}

// --- Ends ------------------------------------------------------------------------------------------------------------

void LockTable::end_session(uint64_t session) {
    std::vector<uint64_t> ids;
    for (auto at = waiting_.begin(); at.valid(); at.next()) {
        if (at.value().lock.session == session) ids.push_back(at.key());
    }
    for (const uint64_t id : ids) end_waiting(id);
    const auto first = by_session_.lower_bound(Place{session, {}});
    if (first.valid() && first.key().session == session) ended_.insert(session, {});
}

void LockTable::drop_ended(size_t locks_max) {
    while (!ended_.empty()) {
        const uint64_t session = ended_.begin().key();
        while (true) {
            const auto first = by_session_.lower_bound(Place{session, {}});
            if (!first.valid() || first.key().session != session) break;
            if (locks_max-- == 0) return;
            const Key key = first.key().key;
            erase(key);
            wake(key.inode);
        }
        ended_.erase(session);
    }
}

void LockTable::end_inode(uint64_t inode) {
    std::vector<uint64_t> ids;
    for (auto at = waiting_.begin(); at.valid(); at.next()) {
        if (at.value().inode == inode) ids.push_back(at.key());
    }
    for (const uint64_t id : ids) end_waiting(id);
    while (!locks_.empty()) {
        const auto at = locks_.lower_bound(Key{inode, 0});
        if (!at.valid() || at.key().inode != inode) return;
        erase(Key(at.key()));
    }
}

size_t LockTable::count_of(uint64_t session) const {
    size_t count = 0;
    for (auto at = by_session_.lower_bound(Place{session, {}}); at.valid() && at.key().session == session; at.next()) {
        ++count;
    }
    return count;
}

uint64_t LockTable::walk_hash() const {
    uint64_t sum = 0;
    for (auto at = locks_.begin(); at.valid(); at.next()) sum += hash_of(at.key(), at.value());
    for (auto at = waiting_.begin(); at.valid(); at.next()) sum += hash_of(at.key(), at.value());
    return sum;
}

}  // namespace sandstore

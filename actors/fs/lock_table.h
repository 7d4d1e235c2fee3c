// Advisory locks on files, of all clients: byte ranges as fcntl(2) has them, and whole files as flock(2) does, which
// do not see each other. An owner is a number within a session. Who has to wait does so in the order of coming, and
// is told that it would wait for itself. Copying a table costs nothing (cow_map.h).
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "actors/state/cow_map.h"
#include "actors/state/outcome.h"
#include "messages/fs.pb.h"

namespace sandstore {

class LockTable {
 public:
    struct Lock {
        uint64_t session = 0;
        uint64_t owner = 0;
        uint64_t begin = 0;
        uint64_t end = 0;  // The first byte behind it.
        uint32_t process = 0;
        bool whole_file = false;
        bool is_write = false;

        bool is_of(const Lock& other) const {
            return session == other.session && owner == other.owner && whole_file == other.whole_file;
        }
        bool overlaps(const Lock& other) const { return begin < other.end && other.begin < end; }
        // Both cannot be there at once.
        bool excludes(const Lock& other) const {
            return whole_file == other.whole_file && !is_of(other) && (is_write || other.is_write) && overlaps(other);
        }
    };
    struct Key {
        uint64_t inode = 0;
        uint64_t number = 0;  // Rising with each lock that is made.
        auto operator<=>(const Key&) const = default;
    };
    struct Waiting {
        uint64_t inode = 0;
        Lock lock;
    };
    struct Place {
        uint64_t session = 0;
        Key key;
        auto operator<=>(const Place&) const = default;
    };
    struct Nothing {};

    static Lock lock_of(const pb::Lock& request, uint64_t session);
    static void fill(uint64_t inode, const Lock& lock, pb::Lock* answer);

    // EAGAIN: somebody is in the way; ENOLCK: there are too many.
    Outcome take(uint64_t inode, const Lock& lock);
    void release(uint64_t inode, const Lock& range);  // What its owner holds of the range.
    // Until it is no longer among the waiting(). EDEADLK: it would wait for itself. `id`: rising.
    Outcome wait(uint64_t id, uint64_t inode, const Lock& lock);
    bool stop_waiting(uint64_t session, uint64_t id);  // False: it does not wait (any more).
    // What of others is in the way.
    std::optional<Lock> in_the_way(uint64_t inode, const Lock& lock) const;

    // It waits for nothing any more; what it holds ends with drop_ended().
    void end_session(uint64_t session);
    void drop_ended(size_t locks_max);
    bool has_ended() const { return !ended_.empty(); }
    void end_inode(uint64_t inode);  // Nobody has it any more.

    bool empty() const { return locks_.empty() && waiting_.empty(); }
    size_t size() const { return locks_.size(); }
    size_t count_of(uint64_t session) const;
    const CowMap<Key, Lock>& locks() const { return locks_; }
    const CowMap<uint64_t, Waiting>& waiting() const { return waiting_; }  // In the order of coming.
    uint64_t next_number() const { return next_number_; }
    uint64_t hash() const { return hash_; }  // 0 when there is nothing, and never was.
    uint64_t walk_hash() const;              // The same, computed from scratch.

    // --- From a snapshot: new; checked.
    void restore_next_number(uint64_t next_number) { next_number_ = next_number; }
    void restore(const Key& key, const Lock& lock) { add(key, lock); }
    void restore_ended(uint64_t session) { ended_.insert(session, {}); }
    void restore_waiting(uint64_t id, const Waiting& waiting);

    void persist(auto& archive) { archive(locks_, waiting_, by_session_, ended_, next_number_, hash_); }
    bool discard(size_t* nodes) {
        return locks_.discard(nodes) && waiting_.discard(nodes) && by_session_.discard(nodes) && ended_.discard(nodes);
    }

 private:
    friend class FileStateWriter;  // Recomputes the hash.

    static uint64_t hash_of(const Key& key, const Lock& lock);
    static uint64_t hash_of(uint64_t id, const Waiting& waiting);
    void add(const Key& key, const Lock& lock);
    void erase(const Key& key);
    void replace_range(uint64_t inode, const Lock& range, std::optional<Lock> by);
    void end_waiting(uint64_t id);
    void wake(uint64_t inode);
    bool would_wait_for_itself(uint64_t inode, const Lock& lock) const;
    std::vector<Lock> all_in_the_way(uint64_t inode, const Lock& lock) const;

    CowMap<Key, Lock> locks_;
    CowMap<uint64_t, Waiting> waiting_;
    CowMap<Place, Nothing> by_session_;  // Follows from locks_.
    CowMap<uint64_t, Nothing> ended_;    // Sessions that are over and hold locks still.
    uint64_t next_number_ = 1;
    uint64_t hash_ = 0;
};

}  // namespace sandstore

// The byte ranges that one lock owner holds on one file, as the kernel was told.
#pragma once

#include <cstdint>
#include <vector>

#include "messages/fs.pb.h"

namespace sandstore {

class HeldLocks {
 public:
    // Replaces what is held in the lock's range. LOCK_TYPE_NONE unlocks it.
    void set(const pb::Lock& lock);
    // Returns the requests that undo `lock` if it has been applied on top of what is held.
    std::vector<pb::Lock> undo(const pb::Lock& lock) const;
    std::vector<pb::Lock> all() const;  // Setting these restores it.
    bool empty() const { return ranges_.empty(); }
    pb::LockType type_at(uint64_t offset) const;
    bool is_exclusion_ended_by(const pb::Lock& lock) const;  // Whether it releases or downgrades a write lock.
    static bool covers(const pb::Lock& lock, uint64_t offset);

 private:
    struct Range {
        uint64_t begin = 0;
        uint64_t end = 0;  // Exclusive.
        pb::LockType type = pb::LOCK_TYPE_NONE;
    };
    static Range range_of(const pb::Lock& lock);

    std::vector<Range> ranges_;  // Sorted and disjoint.
};

}  // namespace sandstore

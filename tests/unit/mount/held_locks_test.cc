#include "actors/mount/held_locks.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

TEST(HeldLocks, undo_restores_each_part_of_the_range) {
    const auto range = [](uint64_t begin, uint64_t end, pb::LockType type) {
        pb::Lock lock;
        lock.set_begin(begin);
        lock.set_end(end);
        lock.set_type(type);
        return lock;
    };
    HeldLocks held;
    held.set(range(10, 40, pb::LOCK_TYPE_READ));
    held.set(range(20, 30, pb::LOCK_TYPE_WRITE));
    std::string undone;
    for (const pb::Lock& lock : held.undo(range(15, 0, pb::LOCK_TYPE_WRITE))) {
        undone +=
            std::to_string(lock.begin()) + "-" + std::to_string(lock.end()) + ":" + std::to_string(lock.type()) + " ";
    }
    EXPECT_EQ(undone, "15-20:1 30-40:1 40-0:0 ");
    held.set(range(0, 0, pb::LOCK_TYPE_NONE));
    EXPECT_TRUE(held.empty());
}

}  // namespace
}  // namespace sandstore

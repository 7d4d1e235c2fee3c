#include "apps/operator/operation_deadline.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

TEST(OperationDeadline, a_timeout_that_was_given_is_fixed) {
    OperationDeadline deadline(0, 100);
    for (const uint64_t now_us : {10, 20}) {
        deadline.note_remaining("chunks", 50 - now_us, now_us);
        deadline.note_copied(now_us, now_us);
    }
    EXPECT_EQ(deadline.at_us(), 100u);
}

TEST(OperationDeadline, only_a_new_minimum_of_the_same_work_renews_it) {
    OperationDeadline deadline(0, 100);
    deadline.follow_progress();
    deadline.note_remaining("chunks", 9, 10);
    EXPECT_EQ(deadline.at_us(), 100u);
    deadline.note_remaining("chunks", 8, 20);
    EXPECT_EQ(deadline.at_us(), 120u);
    deadline.note_remaining("chunks", 9, 30);
    deadline.note_remaining("chunks", 8, 40);
    deadline.note_remaining("replicas", 1, 50);
    EXPECT_EQ(deadline.at_us(), 120u);
}

TEST(OperationDeadline, copies_renew_it_also_after_an_election) {
    OperationDeadline deadline(0, 100);
    deadline.follow_progress();
    deadline.note_copied(500, 10);
    deadline.note_copied(500, 20);
    deadline.note_copied(0, 30);
    EXPECT_EQ(deadline.at_us(), 100u);
    deadline.note_copied(1, 40);
    EXPECT_EQ(deadline.at_us(), 140u);
}

}  // namespace
}  // namespace sandstore

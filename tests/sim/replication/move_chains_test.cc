#include "services/feed/jobs/move_chains.h"

#include <gtest/gtest.h>

#include <functional>

#include "runtime/text.h"

namespace sandstore::feed {
namespace {

class MoveChainsTest : public testing::Test {
 protected:
    // As in a rule's journal, the records have no size or ETag. A page may end between them.
    void move(int from, int to) {
        pb::JournalRecord record;
        record.set_time_us(++time_us_);
        for (const bool is_put : {false, true}) {
            record.set_kind(is_put ? pb::JournalRecord::PUT : pb::JournalRecord::REMOVED);
            record.set_key(str_cat(is_put ? to : from));
            chains_.note({&record, 1});
        }
    }

    // How many rounds a wait takes if `work` happens in each of its first 30.
    int rounds_with(const std::function<void(int round)>& work) {
        int round = 0;
        for (MoveChains::Rounds rounds(chains_); rounds.begin_next(); ++round) {
            if (round < 30) work(round);
        }
        return round;
    }

 private:
    MoveChains chains_;
    uint64_t time_us_ = 0;
};

TEST_F(MoveChainsTest, a_wait_outlasts_data_that_keeps_moving) {
    EXPECT_EQ(rounds_with([&](int round) { move(round, round + 1); }), 32);
}

TEST_F(MoveChainsTest, files_that_move_a_few_times_do_not_prolong_a_wait) {
    const auto deliver_mail = [&](int round) {
        for (int name = 10 * round; name < 10 * round + 3; ++name) move(name, name + 1);
    };
    EXPECT_EQ(rounds_with(deliver_mail), 8);
}

}  // namespace
}  // namespace sandstore::feed

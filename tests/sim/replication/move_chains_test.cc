#include "services/feed/jobs/move_chains.h"

#include <gtest/gtest.h>

#include <array>
#include <functional>

#include "runtime/text.h"

namespace sandstore::feed {
namespace {

class MoveChainsTest : public testing::Test {
 protected:
    void move(int from, int to, bool by_copy) {
        std::array<pb::JournalRecord, 2> records;
        auto& [put, removal] = records;
        put.set_key(str_cat(to));
        put.set_size(5);
        put.set_etag(by_copy ? "same" : str_cat(to));
        put.set_time_us(++time_us_);
        if (by_copy) put.mutable_origin()->set_cause(pb::ChangeOrigin::COPY);
        removal.set_kind(pb::JournalRecord::REMOVED);
        removal.set_key(str_cat(from));
        removal.set_time_us(by_copy ? ++time_us_ : time_us_);
        chains_.note(records);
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
    for (const bool by_copy : {false, true})
        EXPECT_EQ(rounds_with([&](int round) { move(round, round + 1, by_copy); }), 32) << by_copy;
}

TEST_F(MoveChainsTest, files_that_move_a_few_times_do_not_prolong_a_wait) {
    const auto deliver_mail = [&](int round) {
        for (int name = 10 * round; name < 10 * round + 3; ++name) move(name, name + 1, false);
    };
    EXPECT_EQ(rounds_with(deliver_mail), 8);
}

}  // namespace
}  // namespace sandstore::feed

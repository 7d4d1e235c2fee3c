// The limits of the leader's lease table. Its recalls are tested in the simulator (tests/sim/mounts).
#include "actors/frontend/read_leases.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace sandstore {
namespace {

class ReadLeasesTest : public testing::Test {
 protected:
    // As a mount does, it adopts the epoch of the response.
    pb::ReadLeaseGrant stat(uint64_t session, uint64_t inode, uint64_t generation = 1) {
        pb::Query query;
        query.mutable_stat()->mutable_at()->set_inode(inode);
        query.mutable_read_lease()->set_epoch(epochs_[session]);
        query.mutable_read_lease()->set_generation(generation);
        leases_.take_request(session, query.read_lease(), index_, now_us_);
        pb::QueryResult result;
        result.mutable_attributes()->set_inode(inode);
        result.mutable_changes()->set_index(index_);
        for (const LeaseKey& key : conditions_) fill_change(key, result.mutable_lease_conditions()->add_keys());
        leases_.grant(session, query, &result, now_us_);
        epochs_[session] = result.read_lease().epoch();
        return result.read_lease();
    }
    void fill(uint64_t session) {
        EXPECT_FALSE(stat(session, 1).granted());
        for (uint64_t inode = 1; inode <= ReadLeases::kKeysPerHolderMax; ++inode) stat(session, inode);
    }
    // Whether the entry ends a new lease with these conditions, and its response waits for that.
    bool is_recalled_by(pb::AppliedChanges::Entry entry, std::vector<LeaseKey> conditions) {
        leases_ = {};
        epochs_.clear();
        conditions_ = std::move(conditions);
        stat(1, 100);
        const uint64_t epoch = stat(1, 100).epoch();
        pb::AppliedChanges applied;
        *applied.add_entries() = std::move(entry);
        leases_.apply(applied, now_us_);
        const bool is_blocked = !leases_.blocking({true, {}}, 0, 0).empty();
        EXPECT_EQ(stat(1, 100).epoch() != epoch, is_blocked);
        return is_blocked;
    }
    // Another session changes a file that session 1 has just read, and gets its acknowledgement after this time.
    // Returns whether the writer had to wait for it.
    bool change_with_delay(uint64_t delay_us) {
        const uint64_t inode = 100 + index_;
        stat(1, inode);
        pb::AppliedChanges applied;
        pb::AppliedChanges::Entry& entry = *applied.add_entries();
        entry.set_index(++index_);
        entry.set_session_id(2);
        entry.add_changes()->set_inode(inode);
        leases_.apply(applied, now_us_);
        const bool waits = leases_.has_recalls();
        now_us_ += waits ? delay_us : 1000;
        leases_.expire(now_us_);
        stat(1, 1);
        return waits;
    }
    int count_waits(int changes, uint64_t delay_us) {
        stat(1, 1);
        int waits = 0;
        for (int i = 0; i < changes; ++i) waits += change_with_delay(delay_us);
        return waits;
    }

    ReadLeases leases_;
    uint64_t index_ = 0;
    std::vector<LeaseKey> conditions_;
    std::map<uint64_t, uint64_t> epochs_;
    uint64_t now_us_ = 1;
};

TEST_F(ReadLeasesTest, a_full_mount_starts_over_and_an_idle_one_makes_room) {
    constexpr uint64_t kMounts = ReadLeases::kKeysMax / ReadLeases::kKeysPerHolderMax;
    constexpr uint64_t kOtherInode = ReadLeases::kKeysMax;
    for (uint64_t session = 1; session <= kMounts; ++session) fill(session);
    EXPECT_EQ(stat(kMounts, kOtherInode).refused_size(), 1);
    stat(9, 1);
    EXPECT_TRUE(stat(9, 1).full());
    now_us_ += ReadLeases::kLeaseUs;
    EXPECT_FALSE(stat(9, 1).full());
    EXPECT_FALSE(stat(1, 1).granted());
    EXPECT_TRUE(stat(kMounts, kOtherInode).full());
    EXPECT_FALSE(stat(kMounts, kOtherInode, 2).full());
}

TEST_F(ReadLeasesTest, a_change_of_permissions_blocks_responses_until_the_mounts_have_dropped_everything) {
    stat(1, 5);
    EXPECT_EQ(stat(1, 5).duration_us(), ReadLeases::kLeaseUs);
    leases_.recall_all(now_us_);
    const ReadLeases::RecallIds recalls = leases_.blocking({false, {6}}, 0, 0);
    EXPECT_FALSE(stat(1, 5).granted());
    EXPECT_TRUE(leases_.has_any(recalls));
    EXPECT_FALSE(stat(1, 5, 2).granted());
    EXPECT_FALSE(leases_.has_any(recalls));
    now_us_ += ReadLeases::kLeaseUs;
    EXPECT_TRUE(stat(1, 5, 2).granted());
}

TEST_F(ReadLeasesTest, a_distant_mount_loses_its_leases_for_a_while_and_a_near_one_does_not) {
    EXPECT_EQ(count_waits(400, 2'000), 400);
    EXPECT_LT(count_waits(400, 100'000), 20);
    EXPECT_EQ(stat(1, 1).duration_us(), 0U);
    now_us_ += 15 * ReadLeases::kLeaseUs;
    EXPECT_EQ(stat(1, 1).duration_us(), ReadLeases::kLeaseUs);
}

TEST_F(ReadLeasesTest, closing_a_directory_recalls_the_holders_that_were_checked_against_it) {
    pb::AppliedChanges::Entry closed;
    closed.add_restricted(2);
    EXPECT_TRUE(is_recalled_by(closed, {place_key(2), permissions_key(2)}));
    EXPECT_FALSE(is_recalled_by(closed, {place_key(2)}));
    EXPECT_FALSE(is_recalled_by(closed, {place_key(3), permissions_key(3)}));
    closed.set_session_id(1);  // The holder's own.
    EXPECT_TRUE(is_recalled_by(closed, {place_key(2), permissions_key(2)}));
}

TEST_F(ReadLeasesTest, moving_a_directory_recalls_unless_root_knows_both_parents) {
    pb::AppliedChanges::Entry moved;
    moved.add_moved(4);
    fill_change({2, "old"}, moved.add_changes());
    fill_change({3, "new"}, moved.add_changes());
    EXPECT_TRUE(is_recalled_by(moved, {place_key(2), place_key(4)}));
    EXPECT_TRUE(is_recalled_by(moved, {place_key(2), place_key(3), permissions_key(3), place_key(4)}));
    EXPECT_FALSE(is_recalled_by(moved, {place_key(2), place_key(3), place_key(4)}));
    EXPECT_FALSE(is_recalled_by(moved, {place_key(2), permissions_key(2)}));
}

TEST_F(ReadLeasesTest, a_name_in_the_path_of_an_export_is_a_condition) {
    pb::AppliedChanges::Entry made;
    fill_change({2, "export"}, made.add_changes());
    EXPECT_TRUE(is_recalled_by(made, {{2, "export"}}));
    EXPECT_FALSE(is_recalled_by(made, {{2, "other"}, place_key(2), permissions_key(2)}));
}

}  // namespace
}  // namespace sandstore

// What `cluster recover-tables` makes of surviving replicas, checked against the root group's own rules.
#include "apps/cluster/range_adoption.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "actors/root/group_table.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

class RangeAdoption : public testing::Test {
 protected:
    static constexpr uint64_t kLogEnd = 40;

    RangeAdoption() { make("t", 20); }

    void make(const std::string& name, uint64_t index, uint32_t id_min = 0) {
        pb::MakeTable make;
        make.set_name(name);
        make.set_id_min(id_min);
        for (const char* node : {"a", "b", "c"}) make.add_replicas()->set_id(node);
        pb::MutationResult result;
        ASSERT_TRUE(root_.make_table(make, index, &result).ok());
    }

    std::vector<pb::Group> groups() const {
        google::protobuf::RepeatedPtrField<pb::Group> all;
        root_.fill(&all);
        return {all.begin(), all.end()};
    }

    // A replica on node a.
    pb::Group& orphan(uint32_t id, const std::string& from, const std::string& to, uint64_t created, uint64_t epoch) {
        OrphanReplica& added = orphans_.emplace_back();
        added.node = "a";
        added.replica.set_known_index(kLogEnd);
        pb::Group& group = *added.replica.mutable_group() = groups().front();
        group.set_id(id);
        group.set_parent(from.empty() ? 0 : 1);
        group.mutable_range()->set_from(from);
        group.mutable_range()->set_to(to);
        group.set_created(created);
        group.set_epoch(epoch);
        for (pb::GroupReplica& replica : *group.mutable_replicas()) replica.set_since(created);
        return group;
    }

    pb::HeldRange& holds(uint32_t id, const std::string& from, const std::string& to) {
        pb::RecoveryReport& report = reports_[id];
        report.set_has_majority(true);
        report.mutable_held()->mutable_range()->set_from(from);
        report.mutable_held()->mutable_range()->set_to(to);
        return *report.mutable_held();
    }

    void apply(const pb::AdoptRanges& request) {
        pb::MutationResult result;
        const Outcome outcome = root_.adopt(request, ++index_, 1000, &result);
        EXPECT_TRUE(outcome.ok()) << outcome.why;
        EXPECT_EQ(root_.hash(), root_.walk_hash());
    }

    std::string ranges() const {
        std::string text;
        for (const pb::Group& group : groups()) {
            str_append(
                &text, group.name(), ":", group.id(),
                group.gone_at_us() != 0 ? " gone" : str_cat("[", group.range().from(), ",", group.range().to(), ")"),
                group.joins() != 0 ? " joins" : "", group.begins() ? " begins" : "", " ");
        }
        return text;
    }

    std::string adopt() {
        plan_ = plan_adoption(groups(), reports_, std::exchange(orphans_, {}), GroupTable::kIdsPerIncarnation);
        for (const TableAdoption& table : plan_.tables) {
            if (!table.request.groups().empty()) apply(table.request);
        }
        return ranges();
    }

    std::string repair() {
        const RangeCoverage coverage = check_coverage(groups(), reports_);
        if (!coverage.repair.groups().empty()) apply(coverage.repair);
        std::string text = ranges();
        for (const RangeCoverage::Gap& gap : coverage.gaps)
            str_append(&text, "gap[", gap.keys.from(), ",", gap.keys.to(), ")");
        return text;
    }

    GroupTable root_;
    uint64_t index_ = kLogEnd + 1;
    RangeReports reports_;
    std::vector<OrphanReplica> orphans_;
    AdoptionPlan plan_;
};

TEST_F(RangeAdoption, splits_are_adopted_although_the_parents_record_is_older) {
    orphan(2, "k", "", 50, 52);
    orphan(3, "t", "", 60, 62);
    EXPECT_EQ(adopt(), "t:1[,k) t:2[k,t) t:3[t,) ");
    EXPECT_EQ(groups()[1].replicas(0).since(), index_) << "an index of the lost log would be in the future";
}

TEST_F(RangeAdoption, a_range_that_was_merged_away_gives_up_its_keys) {
    orphan(2, "k", "", 50, 52);
    orphan(1, "", "", 20, 70);
    EXPECT_EQ(adopt(), "t:1[,) t:2 gone ");
}

TEST_F(RangeAdoption, a_table_that_was_dropped_and_created_again_replaces_the_old_one) {
    orphan(2, "", "", 50, 50);
    EXPECT_EQ(adopt(), "t:1 gone t:2[,) ");
}

TEST_F(RangeAdoption, a_name_that_was_taken_after_the_recovery_is_not_overwritten) {
    orphan(2, "", "", 50, 50).set_name("u");
    make("u", ++index_, GroupTable::kIdsPerIncarnation);
    EXPECT_EQ(adopt(), "t:1[,) u.recovered:2[,) u:10000000[,) ");
}

TEST_F(RangeAdoption, a_reused_id_and_a_replica_without_a_record_stay_set_aside) {
    orphan(2, "", "", 50, 50).set_name("u");
    orphan(3, "", "", 0, 0).clear_name();
    make("other", ++index_);
    EXPECT_EQ(adopt(), "t:1[,) other:2[,) ");
    EXPECT_EQ(plan_.refused.size(), 2u);
    EXPECT_TRUE(plan_.tables.empty());
}

TEST_F(RangeAdoption, after_a_move_every_node_that_may_have_data_stays_listed) {
    pb::GroupReplica& moved = *orphan(1, "", "", 20, 55).mutable_replicas(2);
    moved.set_node("d");
    moved.set_since(50);
    adopt();
    std::string nodes;
    const pb::Group group = groups().front();
    for (const pb::GroupReplica& replica : group.replicas()) {
        str_append(&nodes, replica.node(), replica.since(),
                   replica.phase() == pb::GroupReplica::GOES ? " leaves" : " ");
    }
    EXPECT_EQ(nodes, "a20 b20 d42 c20 leaves");
}

TEST_F(RangeAdoption, a_late_node_fills_a_gap_and_its_old_record_displaces_nothing) {
    orphan(3, "t", "", 60, 62);
    adopt();
    holds(1, "", "k");
    holds(3, "t", "");
    EXPECT_EQ(repair(), "t:1[,t) t:3[t,) gap[k,t)");
    orphan(2, "k", "", 50, 52);
    EXPECT_EQ(adopt(), "t:1[,k) t:2[k,t) t:3[t,) ");
}

TEST_F(RangeAdoption, a_second_adoption_does_not_reassign_the_replicas_of_the_first) {
    orphan(2, "k", "", 50, 52);
    adopt();
    const uint64_t since = groups()[1].replicas(0).since();
    orphan(2, "k", "", 50, 52);
    orphans_.back().node = "b";
    adopt();
    EXPECT_EQ(groups()[1].replicas(0).since(), since);
}

TEST_F(RangeAdoption, a_missing_first_range_is_a_gap) {
    orphan(5, "k", "", 50, 52).set_name("u");
    root_ = {};
    adopt();
    holds(5, "k", "");
    EXPECT_EQ(repair(), "u:5[,) gap[,k)");
}

TEST_F(RangeAdoption, a_lost_range_falls_to_a_survivor_from_before_the_split) {
    orphan(2, "k", "", 50, 52);
    adopt();
    reports_[2].add_silent("a");
    holds(1, "", "k");
    EXPECT_EQ(repair(), "t:1[,k) t:2[k,) gap[k,)");
    holds(1, "", "");
    EXPECT_EQ(repair(), "t:1[,) t:2 gone ");
}

TEST_F(RangeAdoption, a_merge_that_the_survivor_missed_is_repeated) {
    orphan(2, "k", "", 50, 52);
    orphan(1, "", "", 20, 70);
    adopt();
    holds(1, "", "k");
    holds(2, "k", "").set_closed_into(1);
    EXPECT_EQ(repair(), "t:1[,k) t:2[k,) joins ");
}

TEST_F(RangeAdoption, a_split_or_merge_that_only_the_groups_know_of_continues) {
    holds(1, "", "k").set_dividing_into(2);
    EXPECT_EQ(repair(), "t:1[,k) t:2[k,) begins ");
    EXPECT_EQ(repair(), "t:1[,k) t:2[k,) begins ");
    holds(1, "", "k").clear_dividing_into();
    EXPECT_EQ(repair(), "t:1[,k) t:2[k,) ");
    holds(2, "k", "").set_closed_into(1);
    EXPECT_EQ(repair(), "t:1[,k) t:2[k,) joins ");
}

}  // namespace
}  // namespace sandstore

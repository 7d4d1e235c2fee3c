// Adoption after a split and a merge that the recovered root log does not know, from every set of survivors that know
// different parts of it. The simulated disasters seldom have both in the lost part of the log.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "actors/root/group_table.h"
#include "actors/table/search_tables.h"
#include "apps/cluster/range_adoption.h"
#include "runtime/standby.h"
#include "runtime/text.h"
#include "tests/sim/recovery/recovery_kit.h"

namespace sandstore {
namespace {

constexpr uint64_t kRecoveredLogEnd = 10;

std::vector<pb::Group> records_in(const GroupTable& root) {
    google::protobuf::RepeatedPtrField<pb::Group> all;
    root.fill(&all);
    return {all.begin(), all.end()};
}

// The root group's records after each entry: the table is created, splits twice, and its first two ranges merge.
std::vector<GroupTable> lost_history(const std::string& table) {
    std::vector<GroupTable> history;
    GroupTable root;
    uint64_t index = kRecoveredLogEnd;
    pb::MutationResult result;
    const auto record = [&](uint32_t id) { return records_in(root).at(id - 1); };
    const auto note = [&](const Outcome& outcome) {
        require(outcome.ok(), str_cat("entry ", index, " is refused"));
        history.push_back(root);
        ++index;
    };
    pb::MakeTable make;
    make.set_name(table);
    for (const char* node : {"a", "b", "c"}) make.add_replicas()->set_id(node);
    note(root.make_table(make, index, &result));
    for (const uint32_t id : {1, 2}) {
        pb::SplitGroup split;
        split.set_id(id);
        split.set_epoch(record(id).epoch());
        split.set_at(id == 1 ? "k" : "t");
        *split.mutable_founders() = make.replicas();
        note(root.split(split, index, &result));
        pb::ChangeGroup begun;
        begun.set_id(id + 1);
        begun.set_epoch(record(id + 1).epoch());
        *begun.mutable_replicas() = record(id + 1).replicas();
        note(root.change(begun, index, &result));
    }
    for (const bool done : {false, true}) {
        pb::MergeGroup merge;
        merge.set_id(2);
        merge.set_epoch(record(2).epoch());
        merge.set_into(1);
        merge.set_into_epoch(record(1).epoch());
        merge.set_done(done);
        note(root.merge(merge, index, 1, &result));
    }
    return history;
}

std::string live_ranges_in(const GroupTable& root) {
    std::string text;
    for (const pb::Group& group : records_in(root)) {
        if (group.gone_at_us() != 0) continue;
        str_append(&text, group.id(), "[", group.range().from(), ",", group.range().to(), ")", group.joins(), " ");
    }
    return text;
}

// Each run is killed after one release, and the next comes after the ranges without keys have expired. The records
// must be those that the best informed survivor knew, and every replica must be listed when it is released.
void adopt_in_many_runs(GroupTable root, std::vector<OrphanReplica> orphans, const std::string& expected) {
    for (uint64_t index = 100; !orphans.empty(); index += 2) {
        const AdoptionPlan plan = plan_adoption(records_in(root), {}, orphans, GroupTable::kIdsPerIncarnation);
        require(plan.refused.empty() && plan.tables.size() == 1, "the adoption is refused");
        pb::MutationResult result;
        const pb::AdoptRanges& request = plan.tables.front().request;
        require(request.groups().empty() || root.adopt(request, index, 1, &result).ok(), "the root group refuses");
        require(live_ranges_in(root) == expected, "the ranges are " + live_ranges_in(root) + "instead of " + expected);
        const pb::SetAsideRequest release = releases_of(plan.tables.front(), index).front();
        const std::vector<pb::Group> records = records_in(root);
        for (const uint32_t id : release.release()) {
            const auto listed = std::ranges::find(records, id, &pb::Group::id);
            require(listed != records.end() && copy_on(*listed, release.node()) != nullptr, "a replica is deleted");
            std::erase_if(orphans, [&](const OrphanReplica& one) {
                return one.node == release.node() && one.replica.group().id() == id;
            });
        }
        root.remove_gone(index + 1, UINT64_MAX);
    }
}

void add_orphans(const std::string& node, const GroupTable& known, std::vector<OrphanReplica>* orphans) {
    for (const pb::Group& record : records_in(known)) {
        if (record.epoch() <= kRecoveredLogEnd) continue;
        OrphanReplica& orphan = orphans->emplace_back();
        orphan.node = node;
        *orphan.replica.mutable_group() = record;
        orphan.replica.set_known_index(kRecoveredLogEnd);
    }
}

void adopt_from_all_survivors() {
    const std::vector<GroupTable> history = lost_history("rows");
    const size_t count = history.size();
    for (size_t draw = 1; draw < count * count * count; ++draw) {
        std::vector<OrphanReplica> orphans;
        size_t newest = 0;
        size_t rest = draw;
        for (const char* node : {"a", "b", "c"}) {  // A node that knows only the first entry has nothing to adopt.
            add_orphans(node, history[rest % count], &orphans);
            newest = std::max(newest, rest % count);
            rest /= count;
        }
        adopt_in_many_runs(history.front(), orphans, live_ranges_in(history[newest]));
    }
}

TEST(InterruptedAdoption, ends_with_the_newest_records_and_deletes_no_replica) {
    EXPECT_EQ(failure_of(adopt_from_all_survivors), "");
}

TEST(InterruptedAdoption, detects_a_newer_record_that_is_released_first) {
    EXPECT_TRUE(failure_with_bug("replicas-released-in-any-order", adopt_from_all_survivors).starts_with("the ranges"));
}

TEST(InterruptedAdoption, detects_a_merged_range_that_is_left_out) {
    EXPECT_EQ(failure_with_bug("merged-range-not-adopted", adopt_from_all_survivors), "a replica is deleted");
}

TEST(InterruptedAdoption, recognizes_a_search_catalog_that_it_has_renamed) {
    pb::MakeTable make;
    make.set_name(std::string(kSearchCatalogTable));
    for (const char* node : {"a", "b"}) make.add_replicas()->set_id(node);
    GroupTable lost;
    GroupTable root;
    pb::MutationResult result;
    ASSERT_TRUE(lost.make_table(make, kRecoveredLogEnd + 1, &result).ok());
    make.set_id_min(GroupTable::kIdsPerIncarnation);
    ASSERT_TRUE(root.make_table(make, kRecoveredLogEnd + 2, &result).ok());
    std::vector<OrphanReplica> orphans;
    for (const char* node : {"a", "b"}) add_orphans(node, lost, &orphans);
    EXPECT_EQ(failure_of([&] { adopt_in_many_runs(root, orphans, "1[,)0 10000000[,)0 "); }), "");
}

}  // namespace
}  // namespace sandstore

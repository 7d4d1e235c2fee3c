// Which groups there are, as the first group's state has it: what operators and the Balancer may change, and snapshots.
#include "actors/chunk/chunk_digests.h"
#include "actors/root/file_state_restorer.h"
#include "actors/root/file_state_writer.h"
#include "actors/root/group_table.h"
#include "file_service_fixture.h"
#include "random_commands.h"

namespace sandstore {
namespace {

class RecoveredGroup : public testing::Test {
 protected:
    RecoveredGroup() {
        state_.configure(test_settings());
        pb::Mutation open;
        open.mutable_open_session();
        session_ = apply(std::move(open)).session_id();
        pb::Mutation make;
        make.mutable_make_table()->set_name("jobs");
        for (const char* node : {"n1", "n2", "n3"}) make.mutable_make_table()->add_replicas()->set_id(node);
        group_ = apply(std::move(make)).groups(0);
    }
    pb::MutationResult apply(pb::Mutation mutation) {
        if (session_ != 0) {
            mutation.set_session_id(session_);
            mutation.set_sequence(++sequence_);
        }
        pb::Command command;
        command.set_time_us(kStartUs);
        *command.mutable_mutation() = std::move(mutation);
        pb::MutationResult result;
        EXPECT_TRUE(
            result.ParseFromString(apply_whole(state_, state_.applied_index() + 1, command.SerializeAsString())));
        return result;
    }
    pb::MutationResult recover(const std::string& node, uint64_t epoch) {
        pb::Mutation mutation;
        mutation.mutable_recover_group()->set_id(group_.id());
        mutation.mutable_recover_group()->set_epoch(epoch);
        mutation.mutable_recover_group()->set_node(node);
        return apply(std::move(mutation));
    }

    FileState state_;
    uint64_t session_ = 0;
    uint64_t sequence_ = 0;
    pb::Group group_;
};

TEST_F(RecoveredGroup, is_on_one_node_that_keeps_its_replica) {
    EXPECT_EQ(recover("n4", group_.epoch()).status().code(), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(recover("n2", group_.epoch() - 1).status().code(), pb::STATUS_ESTALE);
    const pb::MutationResult result = recover("n2", group_.epoch());
    ASSERT_EQ(result.status().code(), pb::STATUS_OK) << result.status().message();
    const pb::Group& now = result.groups(0);
    ASSERT_EQ(now.replicas_size(), 1);
    EXPECT_EQ(now.replicas(0).node(), "n2");
    EXPECT_EQ(now.replicas(0).since(), group_.replicas(1).since());
    EXPECT_EQ(now.recovered_at(), state_.applied_index());
    EXPECT_EQ(now.epoch(), state_.applied_index());
    EXPECT_EQ(recover("n2", group_.epoch()).status().code(), pb::STATUS_ESTALE) << "once";
}

TEST_F(RecoveredGroup, survives_snapshots) {
    recover("n2", group_.epoch());
    FileStateWriter writer(state_);
    FileStateRestorer restorer(test_settings());
    while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
    ASSERT_TRUE(restorer.finish(state_.applied_index())) << restorer.problem();
    EXPECT_EQ(restorer.state().hash(), state_.hash());
    google::protobuf::RepeatedPtrField<pb::Group> groups;
    restorer.state().fill_groups(&groups);
    ASSERT_EQ(groups.size(), 1);
    EXPECT_EQ(groups[0].recovered_at(), state_.applied_index());
}

// Who asks for a recovery knows no node, nor does the FileService.
class RecoverGroupRequest : public FileServiceTest {
 protected:
    RecoverGroupRequest() {
        lead(7);
        pb::ConfigurationChanged members;
        members.mutable_configuration()->set_feature_level(kRecoveryLevel);
        kit_.deliver(message_of(members), pb::ACTOR_RAFT);
        pb::Mutation mutation;
        mutation.set_session_id(5);
        mutation.set_sequence(1);
        mutation.mutable_recover_group()->set_id(3);
        request_ = ask(std::move(mutation));
    }
    uint64_t request_ = 0;
};

TEST_F(RecoverGroupRequest, names_the_replica_that_the_balancer_has_chosen) {
    const Message question = kit_.take(pb::Envelope::kMutation);
    EXPECT_EQ(question->to_actor(), pb::ACTOR_BALANCER);
    EXPECT_FALSE(kit_.has(pb::Envelope::kPropose));
    pb::MutationResult chosen;
    chosen.add_groups()->add_replicas()->set_node("node-2");
    kit_.answer(question, message_of(std::move(chosen)));
    pb::Command command;
    ASSERT_TRUE(command.ParseFromString(kit_.take(pb::Envelope::kPropose).payload.to_string()));
    EXPECT_EQ(command.mutation().recover_group().node(), "node-2");
    EXPECT_EQ(command.mutation().session_id(), 5u);
}

TEST_F(RecoverGroupRequest, is_refused_as_the_balancer_does) {
    pb::MutationResult refusal;
    *refusal.mutable_status() = make_status(pb::STATUS_INVALID_ARGUMENT, "it has a majority");
    kit_.answer(kit_.take(pb::Envelope::kMutation), message_of(std::move(refusal)));
    EXPECT_EQ(kit_.take_answer(request_)->mutation_result().status().message(), "it has a majority");
    EXPECT_FALSE(kit_.has(pb::Envelope::kPropose));
}

class GroupJournal : public RecoveredGroup {
 protected:
    uint32_t make(const std::string& name) {
        pb::Mutation mutation;
        mutation.mutable_make_table()->set_name(name);
        mutation.mutable_make_table()->add_replicas()->set_id("n1");
        return apply(std::move(mutation)).groups(0).id();
    }
    void remove(const std::string& name) {
        pb::Mutation mutation;
        mutation.mutable_remove_table()->set_name(name);
        EXPECT_EQ(apply(std::move(mutation)).status().code(), pb::STATUS_OK);
    }
};

TEST_F(GroupJournal, holds_only_the_groups_that_changed) {
    for (int i = 0; i < 100; ++i) make("jobs-" + std::to_string(i));
    const uint64_t since = state_.groups_epoch();
    const uint32_t added = make("new");
    remove("jobs");
    pb::GroupChanges changes;
    ASSERT_TRUE(state_.fill_group_changes(since, &changes));
    EXPECT_EQ(changes.index(), state_.groups_epoch());
    ASSERT_EQ(changes.groups_size(), 1);
    EXPECT_EQ(changes.groups(0).id(), added);
    ASSERT_EQ(changes.removed_size(), 1);
    EXPECT_EQ(changes.removed(0), group_.id());

    pb::Query query;
    query.mutable_read_identities()->set_groups_version(since);
    pb::QueryResult for_old_gate;
    state_.answer(query, &for_old_gate);
    EXPECT_EQ(for_old_gate.identities().tables_size(), 101);
    query.mutable_read_identities()->set_takes_table_changes(true);
    pb::QueryResult for_gate;
    state_.answer(query, &for_gate);
    EXPECT_TRUE(for_gate.identities().only_table_changes());
    EXPECT_EQ(for_gate.identities().tables_size(), 1);
    EXPECT_EQ(for_gate.identities().removed_groups_size(), 1);
}

TEST_F(GroupJournal, refuses_an_epoch_that_it_has_forgotten) {
    const uint64_t first = state_.groups_epoch();
    make("second");
    const uint64_t second = state_.groups_epoch();
    for (size_t i = 0; i < GroupTable::kJournalMax; ++i) make("jobs-" + std::to_string(i));
    pb::GroupChanges changes;
    EXPECT_FALSE(state_.fill_group_changes(first, &changes));
    ASSERT_TRUE(state_.fill_group_changes(second, &changes));
    EXPECT_EQ(static_cast<size_t>(changes.groups_size()), GroupTable::kJournalMax);

    FileStateWriter writer(state_);
    FileStateRestorer restorer(test_settings());
    while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
    ASSERT_TRUE(restorer.finish(state_.applied_index())) << restorer.problem();
    EXPECT_FALSE(restorer.state().fill_group_changes(second, &changes)) << "a snapshot has no journal";
}

TEST(ChunkDigests, follow_the_chunks_of_each_node) {
    ChunkTable table;
    const auto digest = [&table](const std::string& node) {
        pb::ChunkDigests page;
        table.fill_digests(node, {}, &page);
        return page.buckets().empty() ? 0 : page.buckets(0).sum();
    };
    for (const uint64_t number : {1u, 2u}) {
        table.insert({1, number}, {.length = 1, .allocated_at_us = 1, .replicas = {"n1", "n2"}});
        table.reference({1, number});
    }
    table.move({1, 2}, {"n2", "n3"});
    EXPECT_EQ(digest("n1"), digest_of({1, 1}));
    EXPECT_EQ(digest("n2"), digest_of({1, 1}) + digest_of({1, 2}));
    EXPECT_EQ(digest("n3"), digest_of({1, 2}));
    table.release({1, 1}, 5, 0);
    std::vector<ChunkKey> collected;
    table.collect_unused(5, kReleasedKeptUs, 10, &collected);
    EXPECT_EQ(digest("n1"), 0u);
    EXPECT_EQ(digest("n2"), digest_of({1, 2}));
}

TEST_F(RecoveredGroup, a_shard_keeps_its_placement_and_witness_in_snapshots) {
    const auto make = [this](const char* name, uint32_t data_replicas, const char* witness) {
        pb::Mutation mutation;
        pb::MakeTable& table = *mutation.mutable_make_table();
        table.set_name(name);
        for (const char* node : {"n1", "n2", "n3"}) table.add_replicas()->set_id(node);
        if (data_replicas != 0) table.mutable_shard()->set_data_replicas(data_replicas);
        table.add_witnesses(witness);
        return apply(std::move(mutation));
    };
    for (const char* name : {"a:b", "search:", "search:other", "search:u:x", "search:u:v:0", "search::0", "plain"}) {
        EXPECT_NE(make(name, 2, "n3").status().code(), pb::STATUS_OK) << name;
    }
    EXPECT_NE(make("search:u:0", 0, "").status().code(), pb::STATUS_OK);
    EXPECT_NE(make("search:catalog", 0, "n3").status().code(), pb::STATUS_OK);
    group_ = make("search:u:0", 2, "n3").groups(0);
    EXPECT_EQ(recover("n3", group_.epoch()).status().code(), pb::STATUS_INVALID_ARGUMENT);
    pb::Mutation place;
    place.mutable_place_shards()->set_index_uuid("u");
    place.mutable_place_shards()->mutable_placement()->set_data_replicas(3);
    place.mutable_place_shards()->mutable_placement()->add_tiers("warm");
    EXPECT_EQ(apply(place).status().code(), pb::STATUS_OK);

    FileStateWriter writer(state_);
    FileStateRestorer restorer(test_settings());
    while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
    ASSERT_TRUE(restorer.finish(state_.applied_index())) << restorer.problem();
    EXPECT_EQ(restorer.state().hash(), state_.hash());
    google::protobuf::RepeatedPtrField<pb::Group> groups;
    restorer.state().fill_groups(&groups);
    EXPECT_EQ(groups[1].shard().SerializeAsString(), place.place_shards().placement().SerializeAsString());
    EXPECT_TRUE(groups[1].replicas(2).witness() && !groups[1].replicas(1).witness());
    EXPECT_FALSE(groups[0].has_shard());
}

TEST(ShardFileService, admits_only_the_changes_of_a_shard_service) {
    StepKit kit(std::make_unique<FileService>(), {pb::ACTOR_FILES, 7});
    pb::StartFiles start;
    start.set_kind(pb::GROUP_TABLE);
    start.set_requests_max(4);
    start.set_is_shard(true);
    kit.deliver(message_of(start), pb::ACTOR_GROUPS);
    pb::RoleChanged follows;
    kit.deliver(message_of(follows), pb::ACTOR_RAFT);
    const auto outcome = [&kit](const pb::Mutation& mutation, const Address& from) {
        return kit.take_answer(kit.request(message_of(pb::Mutation(mutation)), from))
            ->mutation_result()
            .status()
            .code();
    };
    pb::Mutation change;
    pb::TableRow& row = *change.mutable_change_shard_rows()->add_changes()->mutable_put();
    EXPECT_EQ(outcome(change, {"n2", pb::ACTOR_SHARDS}), pb::STATUS_NOT_LEADER);
    EXPECT_EQ(outcome(change, {"~1", pb::ACTOR_SHARDS}), pb::STATUS_EPERM);
    EXPECT_EQ(outcome(change, {"n2", pb::ACTOR_EXTERNAL}), pb::STATUS_EPERM);
    EXPECT_TRUE(may_go_on_full_disk(change, true));
    row.set_key("t1");  // A batch of writes, however small.
    EXPECT_FALSE(may_go_on_full_disk(change, true));
    change.mutable_change_rows();
    change.set_session_id(5);
    change.set_sequence(1);
    EXPECT_EQ(outcome(change, {"n2", pb::ACTOR_SHARDS}), pb::STATUS_EPERM);
}

}  // namespace
}  // namespace sandstore

// Which groups there are, as the first group's state has it: what operators and the Balancer may change, and snapshots.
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

}  // namespace
}  // namespace sandstore

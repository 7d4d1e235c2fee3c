// Which replica of a group without a majority goes on, and the Balancer that finds out.
#include <gtest/gtest.h>

#include "actors/groups/balancer.h"
#include "actors/placement/group_plan.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;
using Answers = std::map<std::string, pb::RaftStatus>;

pb::RaftStatus status_of(uint64_t committed, uint64_t last, const std::vector<std::string>& voters) {
    pb::RaftStatus status;
    status.set_commit_index(committed);
    status.set_last_index(last);
    status.set_feature_level(6);
    status.set_configuration_index(voters.empty() ? 0 : 1);
    status.mutable_configuration()->mutable_voters()->Add(voters.begin(), voters.end());
    return status;
}

std::string choose(const Answers& answers, const pb::Group& group = {}) {
    pb::Status why;
    const std::string survivor = choose_survivor(group, answers, &why);
    return survivor.empty() ? why.message() : survivor;
}

const std::vector<std::string> kFive = {"a", "b", "c", "d", "e"};

TEST(GroupSurvivor, has_the_most_of_what_is_known_as_committed_and_then_the_longest_log) {
    EXPECT_EQ(choose({{"a", status_of(7, 9, kFive)}, {"b", status_of(8, 8, kFive)}}), "b");
    EXPECT_EQ(choose({{"a", status_of(7, 9, kFive)}, {"b", status_of(7, 8, kFive)}}), "a");
}

TEST(GroupSurvivor, is_one_that_votes_though_a_learner_has_heard_more) {
    EXPECT_EQ(choose({{"a", status_of(7, 7, {"a", "b", "c"})}, {"d", status_of(8, 8, {"a", "b", "c"})}}), "a");
}

TEST(GroupSurvivor, is_chosen_although_an_old_copy_of_a_promoted_learner_answers) {
    Answers answers = {{"a", status_of(19, 19, {"a", "b", "c"})}, {"c", status_of(14, 14, {"a", "b", "d"})}};
    answers["a"].set_configuration_index(17);
    EXPECT_EQ(choose(answers), "a");
}

TEST(GroupSurvivor, is_none_where_a_majority_answers_or_nobody_has_anything) {
    EXPECT_NE(
        choose({{"a", status_of(7, 7, {"a", "b", "c"})}, {"b", status_of(7, 7, {"a", "b", "c"})}}).find("majority"),
        std::string::npos);
    EXPECT_NE(choose({{"a", status_of(0, 0, {})}}).find("no reachable node"), std::string::npos);
    EXPECT_NE(choose({}).find("no reachable node"), std::string::npos);
    Answers forgetful = {{"a", status_of(7, 7, {"a", "b", "c"})}, {"b", status_of(7, 7, {"a", "b", "c"})}};
    forgetful["b"].set_forgot(true);  // Its vote does not count.
    EXPECT_EQ(choose(forgetful), "a");
}

// A replica that has just restarted does not know yet what is committed.
TEST(GroupSurvivor, is_not_a_founder_on_an_empty_disk) {
    Answers answers = {{"a", status_of(1, 1, {"a", "b", "c"})}, {"b", status_of(0, 7, {"a", "b", "c"})}};
    answers["a"].set_forgot(true);
    EXPECT_EQ(choose(answers), "b");
}

TEST(GroupSurvivor, is_none_of_a_life_that_is_over) {
    pb::Group group;
    group.set_id(7);
    group.set_recovered_at(40);
    Answers answers = {{"a", status_of(9, 9, {"a", "b", "c"})}, {"b", status_of(5, 5, {"b", "c"})}};
    answers["b"].mutable_configuration()->set_founding("group-7-recovered-40");
    EXPECT_EQ(choose(answers, group), "b");
}

class RecoveryTest : public testing::Test {
 protected:
    void SetUp() override {
        pb::StartBalancer start;
        start.set_node_id("n1");
        kit_.deliver(message_of(std::move(start)), {pb::ACTOR_BOOTSTRAP});
        pb::GroupsChanged changed;
        pb::Group& group = *changed.add_groups();
        group.set_id(7);
        group.set_epoch(20);
        for (const char* node : {"n1", "n2", "n3"}) group.add_replicas()->set_node(node);
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
        pb::RoleChanged leads;
        leads.set_role(pb::RoleChanged::LEADER);
        kit_.deliver(message_of(std::move(leads)), {pb::ACTOR_RAFT});
    }
    uint64_t ask(uint64_t epoch) {
        pb::Mutation question;
        question.mutable_recover_group()->set_id(7);
        question.mutable_recover_group()->set_epoch(epoch);
        return kit_.request(message_of(std::move(question)), {pb::ACTOR_FILES});
    }
    StepKit kit_{std::make_unique<Balancer>(), {pb::ACTOR_BALANCER}};
};

TEST_F(RecoveryTest, all_replicas_are_asked_and_the_lost_ones_waited_for) {
    const uint64_t question = ask(20);
    const Message first = kit_.take(Body::kRaftStatusRequest);
    EXPECT_EQ(first->to_instance(), 7u);
    kit_.answer(first, message_of(status_of(5, 5, {"n1", "n2", "n3"})));
    kit_.fail(kit_.take(Body::kRaftStatusRequest), pb::STATUS_UNAVAILABLE);
    EXPECT_FALSE(kit_.has(Body::kMutationResult));
    const uint64_t again = ask(20);  // The client is impatient.
    kit_.fail(kit_.take(Body::kRaftStatusRequest), pb::STATUS_UNAVAILABLE);
    EXPECT_EQ(kit_.take_answer(again)->mutation_result().groups(0).replicas(0).node(), "n1");
    EXPECT_FALSE(kit_.has(Body::kMutationResult)) << question;
}

// What it has may be more than what all others have.
TEST_F(RecoveryTest, a_node_that_has_yet_to_start_its_replica_is_waited_for) {
    pb::PeerUp up;
    up.set_node_id("n2");
    kit_.deliver(message_of(std::move(up)), {pb::PORT_TRANSPORT});
    for (const bool has_actor : {false, true}) {
        const uint64_t question = ask(20);
        kit_.answer(kit_.take_to(Body::kRaftStatusRequest, ""), message_of(status_of(5, 5, {"n1", "n2", "n3"})));
        const Message starting = kit_.take_to(Body::kRaftStatusRequest, "n2");
        if (has_actor) {
            kit_.answer(starting, message_of(pb::RaftStatus()));
        } else {
            kit_.fail(starting, pb::STATUS_UNAVAILABLE);
        }
        kit_.fail(kit_.take_to(Body::kRaftStatusRequest, "n3"), pb::STATUS_UNAVAILABLE);
        const pb::Status refusal = kit_.take_answer(question)->mutation_result().status();
        EXPECT_EQ(refusal.code(), pb::STATUS_EBUSY);
        EXPECT_NE(refusal.message().find("n2 is up"), std::string::npos) << refusal.message();
    }
}

TEST_F(RecoveryTest, an_older_view_of_the_group_is_refused) {
    EXPECT_EQ(kit_.take_answer(ask(19))->mutation_result().status().code(), pb::STATUS_ESTALE);
    EXPECT_FALSE(kit_.has(Body::kRaftStatusRequest));
}

}  // namespace
}  // namespace sandstore

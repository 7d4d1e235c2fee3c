// Where the FileService of a node that does not lead sends its clients.
#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>

#include "messages/envelope.pb.h"
#include "runtime/message_of.h"
#include "tests/unit/fs/file_service_fixture.h"

namespace sandstore {
namespace {

TEST_F(FileServiceTest, a_follower_names_the_leader_without_asking_raft) {
    role(pb::RoleChanged::FOLLOWER, 3, "node-2");
    for (const pb::Status& status : {refusal(mkdir("/d")), refusal(allocate(1)), refusal(audit())}) {
        EXPECT_EQ(status.code(), pb::STATUS_NOT_LEADER);
        EXPECT_EQ(status.leader_id(), "node-2");
        EXPECT_EQ(status.leader_address(), "node-2:8080");
    }
    role(pb::RoleChanged::CANDIDATE, 4, "");
    EXPECT_EQ(refusal(mkdir("/d")).code(), pb::STATUS_NOT_LEADER);
    EXPECT_EQ(refusal(mkdir("/d")).leader_id(), "");
}

TEST_F(FileServiceTest, a_removed_node_names_each_voter_in_turn_unless_it_has_restarted) {
    pb::ConfigurationChanged removal;
    for (const char* id : {"node-2", "node-3"}) removal.mutable_configuration()->add_voters(id);
    kit_.deliver(message_of(removal), pb::ACTOR_RAFT);
    role(pb::RoleChanged::FOLLOWER, 3, "");
    EXPECT_EQ(refusal(mkdir("/d")).message(), "this node is not a member of the cluster");
    EXPECT_EQ(refusal(mkdir("/d")).leader_address(), "");

    role(pb::RoleChanged::FOLLOWER, 3, "node-2");
    role(pb::RoleChanged::FOLLOWER, 3, "");
    const std::set<std::string> named{refusal(mkdir("/d")).leader_address(), refusal(allocate(1)).leader_address()};
    EXPECT_EQ(named, (std::set<std::string>{"node-2:8080", "node-3:8080"}));
    EXPECT_EQ(refusal(mkdir("/d")).leader_id(), "");
}

TEST_F(FileServiceTest, a_leader_unknown_to_discovery_is_named_without_an_address) {
    role(pb::RoleChanged::FOLLOWER, 3, "node-9");
    EXPECT_EQ(refusal(mkdir("/d")).leader_id(), "node-9");
    EXPECT_EQ(refusal(mkdir("/d")).leader_address(), "");
}

TEST_F(FileServiceTest, before_the_first_election_raft_is_asked) {
    const uint64_t id = ask(mkdir("/d"));
    pb::ReadIndexReply reply;
    reply.mutable_status()->set_code(pb::STATUS_NOT_LEADER);
    reply.mutable_status()->set_leader_id("node-3");
    kit_.answer(kit_.take(pb::Envelope::kReadIndex), message_of(reply));
    const pb::Status status = status_in(kit_.take_answer(id));
    EXPECT_EQ(status.leader_id(), "node-3");
    EXPECT_EQ(status.leader_address(), "node-3:8080");
    EXPECT_EQ(refusal(allocate(1)).code(), pb::STATUS_NOT_LEADER);
}

TEST_F(FileServiceTest, a_node_that_lost_the_lead_does_not_name_itself) {
    lead(1);
    const uint64_t id = ask(mkdir("/d"));
    const Message propose = kit_.take(pb::Envelope::kPropose);
    kit_.answer(propose, proposal_answer(pb::STATUS_NOT_LEADER));
    EXPECT_EQ(status_in(kit_.take_answer(id)).leader_id(), "");
}

}  // namespace
}  // namespace sandstore

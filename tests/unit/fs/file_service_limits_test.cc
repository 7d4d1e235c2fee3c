// A new table's own log is at feature level 1 until its GroupHost raises it. The node's limits apply before that.
#include <gtest/gtest.h>

#include "actors/frontend/file_service.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

// Returns what the leader of a new table proposes for `mutation` while a replica is short of memory.
pb::Command proposed_by_new_table(pb::Mutation mutation, uint32_t cluster_level) {
    StepKit kit(std::make_unique<FileService>(), {pb::ACTOR_FILES, 7});
    pb::StartFiles start;
    start.set_kind(pb::GROUP_TABLE);
    start.set_requests_max(4);
    start.set_feature_level(cluster_level);
    kit.deliver(message_of(start), pb::ACTOR_GROUPS);
    pb::RoleChanged leads;
    leads.set_role(pb::RoleChanged::LEADER);
    leads.set_term(1);
    kit.deliver(message_of(leads), pb::ACTOR_RAFT);
    pb::GroupLimits limits;
    limits.set_inline_room_bytes(0);
    limits.set_history_bytes_max(1000);
    kit.deliver(message_of(limits), pb::ACTOR_RAFT);

    mutation.set_session_id(5);
    mutation.set_sequence(1);
    kit.request(message_of(std::move(mutation)), {"n2", pb::ACTOR_CLIENT});
    if (kit.has(pb::Envelope::kReadIndex)) {
        kit.answer(kit.take(pb::Envelope::kReadIndex), message_of(pb::ReadIndexReply()));
        pb::QueryResult clock;
        clock.set_clock_us(1);
        kit.answer(kit.take(pb::Envelope::kQuery), message_of(clock));
    }
    pb::Command command;
    EXPECT_TRUE(command.ParseFromString(kit.take(pb::Envelope::kPropose).payload.to_string()));
    return command;
}

TEST(NewTable, limits_inline_objects_from_its_first_write) {
    pb::Mutation put;
    put.mutable_change_object()->set_key("key");
    pb::ObjectVersion& object = *put.mutable_change_object()->mutable_put()->mutable_object();
    object.set_data(std::string(1000, 'x'));
    object.set_size(1000);
    EXPECT_TRUE(proposed_by_new_table(put, kAdmissionLevel).inline_full());
    EXPECT_FALSE(proposed_by_new_table(put, kAdmissionLevel - 1).inline_full());
}

TEST(NewTable, limits_its_watch_history_from_its_first_write) {
    pb::Mutation put;
    put.mutable_change_rows()->add_changes()->mutable_put()->set_key("key");
    EXPECT_EQ(proposed_by_new_table(put, kAdmissionLevel).history_bytes_max(), 1000);
    EXPECT_EQ(proposed_by_new_table(put, kAdmissionLevel - 1).history_bytes_max(), 0);
}

}  // namespace
}  // namespace sandstore

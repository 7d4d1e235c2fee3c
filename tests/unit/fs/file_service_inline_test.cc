// Content that clients put into the log itself, at the file service.
#include "actors/root/validate.h"
#include "actors/state/level_0.h"
#include "file_service_fixture.h"
#include "runtime/crc32c.h"

namespace sandstore {
namespace {

class FileServiceInlineTest : public FileServiceTest {
 protected:
    FileServiceInlineTest() {
        lead(7);
        mutation_.set_session_id(5);
        mutation_.set_sequence(1);
        *mutation_.mutable_commit_extents() = commit("/f", 0, {inline_extent(0, "hello")});
    }
    void raise_level(uint32_t level, bool committed = true) {
        pb::ConfigurationChanged raised;
        raised.set_committed(committed);
        raised.mutable_configuration()->set_feature_level(level);
        for (const char* id : {"node-1", "node-2", "node-3"}) raised.mutable_configuration()->add_voters(id);
        kit_.deliver(message_of(raised), pb::ACTOR_RAFT);
    }
    // What the leader says with the result of a mutation.
    uint64_t told(const pb::Mutation& mutation) {
        const uint64_t request = ask(mutation);
        kit_.answer(kit_.take(pb::Envelope::kPropose), proposal_answer(pb::STATUS_OK));
        return kit_.take_answer(request)->mutation_result().inline_bytes_max();
    }

    pb::Mutation mutation_;
};

TEST_F(FileServiceInlineTest, is_taken_only_when_all_replicas_know_it) {
    raise_level(2);
    EXPECT_EQ(refusal(mutation_).code(), pb::STATUS_NOT_LEADER) << "who leads knows more, or never told anybody";
    EXPECT_EQ(told(mkdir("/d")), 0u);
    raise_level(3, false);
    EXPECT_EQ(told(mkdir("/d")), 0u) << "the next leader may not know it";
    raise_level(3);
    EXPECT_EQ(told(mkdir("/d")), kInlineBytes);
}

TEST_F(FileServiceInlineTest, stands_in_the_log_as_every_replica_takes_it) {
    raise_level(3);
    ask(mutation_);
    pb::Command command;
    ASSERT_TRUE(command.ParseFromString(kit_.take(pb::Envelope::kPropose).payload.to_string()));
    EXPECT_EQ(command.mutation().commit_extents().extents(0).data(), "hello");
    EXPECT_TRUE(check_operation(command.mutation()).ok());
}

TEST_F(FileServiceTest, what_a_new_log_may_not_hold_yet_is_asked_again) {
    lead(1);
    pb::Mutation mutation = mkdir("/d");
    *mutation.mutable_set_attributes()->mutable_at() = at("/d");
    mutation.mutable_set_attributes()->set_copies(2);
    for (const uint64_t index : {1, 2}) {
        pb::ConfigurationChanged changed;
        changed.set_index(index);
        for (const char* id : {"node-1", "node-2", "node-3"}) changed.mutable_configuration()->add_voters(id);
        kit_.deliver(message_of(changed), pb::ACTOR_RAFT);
        EXPECT_EQ(refusal(mutation).code(), index == 1 ? pb::STATUS_UNAVAILABLE : pb::STATUS_INVALID_ARGUMENT);
    }
}

TEST_F(FileServiceInlineTest, is_served_as_a_chunk_to_a_client_of_level_0) {
    pb::Query query;
    *query.mutable_read_extents()->mutable_at() = at("/f");
    const uint64_t read = ask(query);
    kit_.answer(kit_.take(pb::Envelope::kReadIndex), read_index(1));
    pb::QueryResult found;
    *found.add_extents() = inline_extent(0, "hello");
    found.mutable_extents(0)->mutable_chunk()->mutable_id()->set_number(9);
    kit_.answer(kit_.take(pb::Envelope::kQuery), message_of(found));
    const pb::ChunkPlace place = kit_.take_answer(read)->query_result().extents(0).chunk();
    ASSERT_EQ(place.addresses_size(), 1);
    EXPECT_EQ(place.addresses(0), "node-1:8080");

    pb::ChunkGet get;
    *get.mutable_id() = place.id();
    get.set_offset(1);
    get.set_length(4);
    const uint64_t fetch = ask(get);
    const Message asked = kit_.take(pb::Envelope::kQuery);
    EXPECT_EQ(asked->query().read_extents().inline_id(), 9u);
    EXPECT_EQ(asked->query().read_extents().offset(), 1u);
    found.set_value("ello");
    kit_.answer(asked, message_of(found));
    const Message bytes = kit_.take_answer(fetch);
    EXPECT_EQ(bytes.payload.to_string(), "ello");
    EXPECT_EQ(bytes->chunk_get_reply().payload_crc32c(), crc32c(bytes.payload));
    EXPECT_EQ(refusal(asked->query()).code(), pb::STATUS_INVALID_ARGUMENT) << "it would bypass the file's permissions";
}

TEST_F(FileServiceInlineTest, a_log_of_level_0_takes_no_field_that_its_nodes_would_ignore) {
    pb::ConfigurationChanged change;
    change.set_level_0(true);
    kit_.deliver(message_of(change), pb::ACTOR_RAFT);
    *mutation_.mutable_commit_extents() = commit("/f", 0, {});
    mutation_.mutable_commit_extents()->set_create(true);
    EXPECT_EQ(refusal(mutation_).message(), kNotAtLevel0);
    EXPECT_EQ(told(mkdir("/d")), 0u);
}

}  // namespace
}  // namespace sandstore

// Places for chunks that shall have another number of copies than all others, and for writes that wait for more or
// fewer of them.
#include "file_service_fixture.h"

namespace sandstore {
namespace {

class FileServicePlacesTest : public FileServiceTest {
 protected:
    // What the state machine says when somebody has set a number, or the last one is gone.
    void own_copies(bool some) {
        pb::UnfinishedWork work;
        work.set_clock_us(1);
        work.set_own_copies(some);
        kit_.deliver(message_of(work), pb::ACTOR_STATE_MACHINE);
    }
    void raise_level(uint32_t level) {
        pb::ConfigurationChanged changed;
        changed.mutable_configuration()->add_voters("node-1");
        changed.mutable_configuration()->set_feature_level(level);
        kit_.deliver(message_of(changed), pb::ACTOR_RAFT);
    }
    // Once in a term the state is asked, after all that was committed.
    void catch_up() {
        while (auto read = kit_.try_take(pb::Envelope::kReadIndex))
            kit_.answer(*read, message_of(pb::ReadIndexReply()));
        while (auto query = kit_.try_take(pb::Envelope::kQuery)) kit_.answer(*query, message_of(pb::QueryResult()));
    }
    static pb::AllocateChunks allocate_for(std::string_view path, uint32_t count = 1) {
        pb::AllocateChunks request = allocate(count);
        request.set_path(std::string(path));
        return request;
    }
    void say_copies(uint32_t copies) {
        const Message asked = kit_.take(pb::Envelope::kQuery);
        EXPECT_EQ(asked->to_actor(), pb::ACTOR_STATE_MACHINE);
        EXPECT_EQ(asked->query().copies_at().at().path(), "/a/f");
        pb::QueryResult result;
        result.set_copies(copies);
        kit_.answer(asked, message_of(result));
    }
};

TEST_F(FileServicePlacesTest, the_state_machine_is_asked_only_when_somebody_has_set_a_number) {
    lead(1);
    EXPECT_EQ(kit_.take_answer(ask(allocate_for("/a/f")))->allocate_chunks_reply().places(0).copies(), 0u);
    kit_.expect_nothing();
    own_copies(true);
    const uint64_t request = ask(allocate_for("/a/f", 3));
    say_copies(1);
    const Message answer = kit_.take_answer(request);
    ASSERT_EQ(answer->allocate_chunks_reply().places_size(), 3);
    for (const pb::ChunkPlace& place : answer->allocate_chunks_reply().places()) {
        EXPECT_EQ(place.replicas_size(), 1);
        EXPECT_EQ(place.copies(), 1u);
        EXPECT_EQ(place.acknowledgements_needed(), 1u);
    }
    const uint64_t usual = ask(allocate_for("/a/f"));
    say_copies(0);
    EXPECT_EQ(kit_.take_answer(usual)->allocate_chunks_reply().places(0).replicas_size(), 3);
    own_copies(false);
    EXPECT_EQ(kit_.take_answer(ask(allocate_for("/a/f")))->allocate_chunks_reply().places_size(), 1);
}

TEST_F(FileServicePlacesTest, a_new_leader_hears_of_such_numbers_before_it_gives_places) {
    raise_level(3);
    role(pb::RoleChanged::LEADER, 1, "node-1");
    const uint64_t request = ask(allocate_for("/a/f"));
    const Message read = kit_.take(pb::Envelope::kReadIndex);
    kit_.expect_nothing();
    own_copies(true);  // It was behind.
    kit_.answer(read, message_of(pb::ReadIndexReply()));
    kit_.answer(kit_.take(pb::Envelope::kQuery), message_of(pb::QueryResult()));
    kit_.answer(kit_.take(pb::Envelope::kPropose), proposal_answer(pb::STATUS_OK));
    say_copies(1);
    EXPECT_EQ(kit_.take_answer(request)->allocate_chunks_reply().places(0).copies(), 1u);
}

TEST_F(FileServicePlacesTest, who_leads_no_more_when_the_number_is_known_gives_no_places) {
    lead(1);
    own_copies(true);
    const uint64_t request = ask(allocate_for("/a/f"));
    role(pb::RoleChanged::FOLLOWER, 2, "node-2");
    say_copies(2);
    const pb::Status status = status_in(kit_.take_answer(request));
    EXPECT_EQ(status.code(), pb::STATUS_NOT_LEADER);
    EXPECT_EQ(status.leader_id(), "node-2");
}

TEST_F(FileServicePlacesTest, a_write_says_how_many_copies_it_waits_for) {
    lead(1);
    const auto needed = [&](pb::Acknowledge acknowledge) {
        pb::AllocateChunks request = allocate(1);
        request.set_acknowledge(acknowledge);
        return kit_.take_answer(ask(request))->allocate_chunks_reply().places(0).acknowledgements_needed();
    };
    EXPECT_EQ(needed(pb::ACKNOWLEDGE_ONE), 1u);
    EXPECT_EQ(needed(pb::ACKNOWLEDGE_QUORUM), 2u);
    EXPECT_EQ(needed(pb::ACKNOWLEDGE_ALL), 3u);
    pb::AllocateChunks request = allocate(1);
    request.set_acknowledge(static_cast<pb::Acknowledge>(7));
    EXPECT_EQ(refusal(request).code(), pb::STATUS_INVALID_ARGUMENT);
    peer("node-3", false);
    request.set_acknowledge(pb::ACKNOWLEDGE_ALL);
    const pb::Status status = refusal(request);
    EXPECT_EQ(status.code(), pb::STATUS_UNAVAILABLE) << "clients try again: it may be back in a moment";
    EXPECT_EQ(status.message(),
              "a new chunk needs 3 nodes, but only 2 of 3 are up: all replicas must acknowledge the write");
}

TEST_F(FileServicePlacesTest, the_mover_is_told_of_chunks_that_only_one_node_has) {
    lead(7);
    const uint64_t number = allocated(1).places(0).id().number();
    const auto is_told = [&](uint32_t copies) {
        raise_level(3);
        lead(8);
        const uint64_t asked = ask(allocate(1));
        catch_up();
        const uint64_t next = kit_.take_answer(asked)->allocate_chunks_reply().places(0).id().number();
        pb::Mutation mutation = mkdir("/d");
        *mutation.mutable_commit_extents() = commit("/f", 0, {extent(0, 1, next)});
        mutation.mutable_commit_extents()->mutable_extents(0)->mutable_chunk()->mutable_id()->set_term(8);
        mutation.mutable_commit_extents()->mutable_extents(0)->mutable_chunk()->set_copies(copies);
        ask(mutation);
        kit_.answer(kit_.take(pb::Envelope::kPropose), proposal_answer(pb::STATUS_OK));
        return kit_.try_take(pb::Envelope::kEarlierChunks).has_value();
    };
    EXPECT_GT(number, 0u);
    EXPECT_FALSE(is_told(2));
    EXPECT_TRUE(is_told(1)) << "before that node may be stopped, its chunks are counted";
}

}  // namespace
}  // namespace sandstore

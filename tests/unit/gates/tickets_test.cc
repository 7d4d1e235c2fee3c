#include "services/access/tickets.h"

#include <gtest/gtest.h>

namespace sandstore {
namespace {

struct Ticket : testing::Test {
    Ticket() {
        pb::Envelope reply;
        pb::ChunkPlace& place = *reply.mutable_query_result()->add_extents()->mutable_chunk();
        place.mutable_id()->set_number(7);
        place.mutable_stripe()->mutable_first()->set_number(6);
        tickets.add("ada", 0, &reply);
        read = place;
        reply.mutable_allocate_chunks_reply()->add_places()->mutable_id()->set_number(8);
        tickets.add("ada", 0, &reply);
        fresh = reply.allocate_chunks_reply().places(0);
    }
    bool gets(const pb::ChunkPlace& place, std::string_view user = "ada", uint64_t wall_us = 1) {
        pb::Envelope request;
        *request.mutable_chunk_get()->mutable_id() = place.id();
        if (place.has_stripe()) *request.mutable_chunk_get()->mutable_stripe() = place.stripe();
        request.mutable_chunk_get()->set_ticket(place.ticket());
        return tickets.take(user, wall_us, &request) == pb::STATUS_OK;
    }
    // Of the four ways to use a new chunk.
    int uses(const pb::ChunkPlace& place) {
        pb::Envelope requests[4];
        *requests[0].mutable_chunk_put()->mutable_place() = place;
        *requests[1].mutable_mutation()->mutable_commit_extents()->add_extents()->mutable_chunk() = place;
        *requests[2].mutable_mutation()->mutable_replace_extents()->mutable_extent()->mutable_chunk() = place;
        auto& abandoned = *requests[3].mutable_mutation()->mutable_abandon_chunks()->add_chunks();
        *abandoned.mutable_id() = place.id();
        abandoned.set_ticket(place.ticket());
        int passed = 0;
        for (pb::Envelope& request : requests) {
            passed += tickets.take("ada", 1, &request) == pb::STATUS_OK;
            EXPECT_EQ(request.DebugString().find("ticket"), std::string::npos);
        }
        return passed;
    }
    Tickets tickets{"key"};
    pb::ChunkPlace read;
    pb::ChunkPlace fresh;
};

TEST_F(Ticket, is_for_one_user_one_chunk_one_stripe_and_one_hour) {
    EXPECT_TRUE(gets(read));
    EXPECT_FALSE(gets(read, "bob"));
    EXPECT_FALSE(gets(read, "ada", Tickets::kLifetimeUs));
    read.mutable_stripe()->mutable_first()->set_number(7);
    EXPECT_FALSE(gets(read));
    read.clear_stripe();
    EXPECT_TRUE(gets(read));
    read.mutable_id()->set_number(6);
    EXPECT_FALSE(gets(read));
}

TEST_F(Ticket, to_read_is_none_to_store_commit_or_abandon) {
    EXPECT_EQ(uses(fresh), 4);
    EXPECT_EQ(uses(read), 0);
    EXPECT_FALSE(gets(fresh));
    fresh.clear_ticket();
    EXPECT_EQ(uses(fresh), 0);
}

TEST_F(Ticket, of_a_session_is_for_its_user_and_its_group) {
    pb::Envelope reply;
    reply.mutable_mutation_result()->set_session_id(5);
    tickets.add("ada", 0, &reply);
    const auto use = [&](std::string_view user, uint32_t group, uint64_t session) {
        pb::Envelope request;
        request.set_to_instance(group);
        request.mutable_mutation()->set_session_id(session);
        request.mutable_mutation()->set_ticket(reply.mutation_result().ticket());
        return tickets.take(user, 9 * Tickets::kLifetimeUs, &request);
    };
    EXPECT_EQ(use("ada", 0, 5), pb::STATUS_OK);
    for (const pb::StatusCode code : {use("bob", 0, 5), use("ada", 1, 5), use("ada", 0, 6)})
        EXPECT_EQ(code, pb::STATUS_SESSION_EXPIRED);
}

TEST_F(Ticket, signed_with_a_legacy_key_is_valid) {
    tickets = Tickets("normalized", {"key"});
    EXPECT_TRUE(gets(read));
    tickets = Tickets("normalized", {"another"});
    EXPECT_FALSE(gets(read));
}

}  // namespace
}  // namespace sandstore

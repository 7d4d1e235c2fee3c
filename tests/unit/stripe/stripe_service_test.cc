// A range becomes a stripe, and parts that are lost are computed from the others: the ChunkServices are a map here.
#include "actors/stripe/stripe_service.h"

#include <gtest/gtest.h>

#include <functional>

#include "actors/chunk/chunk_file.h"
#include "actors/chunk/chunk_key.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;
constexpr uint64_t kFirstPart = 10;

class StripeServiceTest : public testing::Test {
 protected:
    StripeServiceTest() {
        pb::StartStripes start;
        start.set_node_id("node-1");
        kit.deliver(message_of(start), {pb::ACTOR_BOOTSTRAP});
    }

    // The file's bytes stand in two chunks that node-1 and node-2 have.
    pb::StripeWrite write_request(uint32_t data, uint32_t parity) {
        pb::StripeWrite write;
        for (const auto& [number, range] :
             std::map<uint64_t, std::pair<uint64_t, uint64_t>>{{1, {2, 5}}, {2, {0, 6}}}) {
            pb::StripeWrite::Source& source = *write.add_sources();
            *source.mutable_chunk()->mutable_id() = id_of({1, number});
            source.mutable_chunk()->add_replicas("node-2");
            source.mutable_chunk()->add_replicas("node-1");
            source.set_offset(range.first);
            source.set_length(range.second);
        }
        for (const char* node : {"node-1", "node-2"}) {
            stored[{node, 1}] = "..hello---";
            stored[{node, 2}] = ", you!";
        }
        write.set_data(data);
        for (uint32_t i = 0; i < data + parity; ++i) {
            pb::ChunkPlace& part = *write.add_parts();
            *part.mutable_id() = id_of({1, kFirstPart + i});
            part.add_replicas(str_cat("node-", i + 1));
            part.set_allocated_at_us(5);
        }
        return write;
    }
    pb::ChunkGet read_request(uint32_t part, uint32_t data, uint32_t parts, uint64_t offset, uint64_t length) {
        pb::ChunkGet get;
        *get.mutable_id() = id_of({1, kFirstPart + part});
        get.set_offset(offset);
        get.set_length(length);
        *get.mutable_stripe()->mutable_first() = id_of({1, kFirstPart});
        get.mutable_stripe()->set_data(data);
        for (uint32_t i = 0; i < parts; ++i) get.mutable_stripe()->add_parts()->add_nodes(str_cat("node-", i + 1));
        return get;
    }

    // Until nothing is asked any more.
    void serve() {
        while (true) {
            if (auto get = kit.try_take(Body::kChunkGet)) {
                answer_get(*get);
            } else if (auto put = kit.try_take(Body::kChunkPut)) {
                const std::string node = node_of(*put);
                EXPECT_EQ((*put)->chunk_put().place().replicas(0), node);
                EXPECT_FALSE((*put)->chunk_put().forward());
                stored[{node, (*put)->chunk_put().place().id().number()}] = put->payload.to_string();
                kit.answer(*put, message_of(pb::ChunkPutReply()));
            } else {
                return;
            }
        }
    }
    void answer_get(const Message& message) {
        const pb::ChunkGet& get = message->chunk_get();
        const auto found = stored.find({node_of(message), get.id().number()});
        if (found == stored.end()) return kit.fail(message, pb::STATUS_ENOENT);
        pb::ChunkGetReply reply;
        reply.set_chunk_length(found->second.size());
        const std::string bytes = found->second.substr(get.offset(), get.length());
        reply.set_payload_crc32c(crc32c(Payload::copy_of(bytes)));
        kit.answer(message, message_of(std::move(reply), Payload::copy_of(bytes)));
    }
    static std::string node_of(const Message& message) {
        return message->to_node().empty() ? "node-1" : message->to_node();
    }

    pb::Status write(const pb::StripeWrite& request) {
        const uint64_t id = kit.request(message_of(request), Address("node-3", pb::ACTOR_CODER));
        serve();
        return kit.take_answer(id)->status_reply().status();
    }
    Message read(const pb::ChunkGet& request) {
        const uint64_t id = kit.request(message_of(request), Address("~1", pb::ACTOR_CLIENT));
        serve();
        return kit.take_answer(id);
    }

    StepKit kit{std::make_unique<StripeService>(), {pb::ACTOR_STRIPES}};
    std::map<std::pair<std::string, uint64_t>, std::string> stored;  // By node and number.
};

TEST_F(StripeServiceTest, a_range_is_cut_into_parts_each_on_its_node) {
    EXPECT_EQ(write(write_request(4, 2)).code(), pb::STATUS_OK);
    std::string bytes;
    for (uint32_t i = 0; i < 4; ++i) bytes += stored.at({str_cat("node-", i + 1), kFirstPart + i});
    EXPECT_EQ(bytes, std::string("hello, you!") + '\0') << "filled up with a zero";
    EXPECT_EQ(stored.at({"node-6", kFirstPart + 5}).size(), 3u);
}

TEST_F(StripeServiceTest, a_source_is_read_from_whoever_has_it) {
    const pb::StripeWrite request = write_request(2, 1);
    stored.erase({"node-1", 1});
    EXPECT_EQ(write(request).code(), pb::STATUS_OK);
    stored.erase({"node-2", 1});
    EXPECT_EQ(write(request).code(), pb::STATUS_UNAVAILABLE);
}

TEST_F(StripeServiceTest, a_part_that_is_not_what_was_written_is_not_relied_on) {
    const uint64_t id = kit.request(message_of(write_request(2, 1)), Address("node-3", pb::ACTOR_CODER));
    while (auto get = kit.try_take(Body::kChunkGet)) answer_get(*get);
    while (auto put = kit.try_take(Body::kChunkPut)) {
        stored[{node_of(*put), (*put)->chunk_put().place().id().number()}] = "wrong!";
        kit.answer(*put, message_of(pb::ChunkPutReply()));
    }
    serve();
    EXPECT_EQ(kit.take_answer(id)->status_reply().status().code(), pb::STATUS_UNAVAILABLE);
}

TEST_F(StripeServiceTest, a_lost_part_is_computed_from_those_that_are_left) {
    ASSERT_EQ(write(write_request(4, 2)).code(), pb::STATUS_OK);
    const std::string lost = stored.at({"node-2", kFirstPart + 1});
    stored.erase({"node-2", kFirstPart + 1});
    stored.erase({"node-3", kFirstPart + 2});
    const Message whole = read(read_request(1, 4, 6, 0, 8 << 20));
    EXPECT_EQ(whole.payload.to_string(), lost);
    EXPECT_EQ(whole->chunk_get_reply().chunk_length(), 3u);
    EXPECT_EQ(whole->chunk_get_reply().table_crc32c(), table_checksum(block_checksums(whole.payload)));
    EXPECT_EQ(read(read_request(1, 4, 6, 1, 1)).payload.to_string(), lost.substr(1, 1));
    stored.erase({"node-6", kFirstPart + 5});
    const pb::Status refused = read(read_request(1, 4, 6, 0, 3))->chunk_get_reply().status();
    EXPECT_EQ(refused.code(), pb::STATUS_UNAVAILABLE);
    EXPECT_TRUE(refused.message().starts_with("only 3 of 4 required fragments of the stripe are readable"))
        << refused.message();
}

TEST_F(StripeServiceTest, a_node_that_hangs_is_replaced_before_whoever_asks_gives_up) {
    ASSERT_EQ(write(write_request(2, 2)).code(), pb::STATUS_OK);
    const uint64_t id = kit.request(message_of(read_request(0, 2, 4, 0, 4)), Address("~1", pb::ACTOR_CLIENT));
    const Message hangs = kit.take_to(Body::kChunkGet, "node-2");
    EXPECT_LE(hangs->deadline_us(), kit.now_us() + 1'000'000);
    kit.fail(hangs, pb::STATUS_DEADLINE_EXCEEDED);
    serve();
    EXPECT_EQ(kit.take_answer(id).payload.to_string(), stored.at({"node-1", kFirstPart}).substr(0, 4));
}

TEST_F(StripeServiceTest, requests_that_make_no_sense_are_refused) {
    const auto refused = [this](const std::function<void(pb::ChunkGet&)>& spoil) {
        pb::ChunkGet get = read_request(1, 2, 3, 0, 10);
        spoil(get);
        return read(get)->chunk_get_reply().status().code() == pb::STATUS_INVALID_ARGUMENT;
    };
    EXPECT_TRUE(refused([](pb::ChunkGet& get) { get.clear_stripe(); }));
    EXPECT_TRUE(refused([](pb::ChunkGet& get) { get.set_length(0); }));
    EXPECT_TRUE(refused([](pb::ChunkGet& get) { get.mutable_id()->set_number(kFirstPart + 3); }));
    EXPECT_TRUE(refused([](pb::ChunkGet& get) { get.mutable_id()->set_number(kFirstPart - 1); }));
    EXPECT_TRUE(refused([](pb::ChunkGet& get) { get.mutable_stripe()->set_data(3); }));
    EXPECT_TRUE(refused([](pb::ChunkGet& get) { get.mutable_stripe()->mutable_parts(0)->set_nodes(0, "@evil:80"); }));
    pb::StripeWrite empty = write_request(2, 1);
    empty.clear_sources();
    EXPECT_EQ(write(empty).code(), pb::STATUS_INVALID_ARGUMENT);
    pb::StripeWrite crowded = write_request(2, 1);
    crowded.mutable_parts(0)->add_replicas("node-2");
    EXPECT_EQ(write(crowded).code(), pb::STATUS_INVALID_ARGUMENT);
}

}  // namespace
}  // namespace sandstore

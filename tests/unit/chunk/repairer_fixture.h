// A Repairer of node-1, stepped by hand: the test is the leader and the node's ChunkService.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/chunk/repairer.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {

inline constexpr uint64_t kInterval = 60'000'000;
inline constexpr uint64_t kGrace = 3'600'000'000;

class RepairerTest : public testing::Test {
 protected:
    void SetUp() override {
        pb::StartRepairer start;
        start.set_node_id("node-1");
        start.set_interval_ms(kInterval / 1000);
        start.set_orphan_grace_us(kGrace);
        kit.deliver(message_of(start));
    }

    uint64_t term = 0;
    void lead(const std::string& leader) {
        pb::RoleChanged role;
        role.set_term(term);
        role.set_leader_id(leader);
        kit.deliver(message_of(role), {pb::ACTOR_RAFT});
    }

    // Begins a round under node-2 and gives its first question.
    Message first_audit() {
        lead("node-2");
        kit.advance(2 * Repairer::kEarlyRoundUs);
        return kit.take(pb::Envelope::kChunkAudit);
    }

    static pb::ChunkAuditReply page(std::vector<ChunkKey> keys, ChunkKey last = {}) {
        pb::ChunkAuditReply reply;
        for (const ChunkKey key : keys) {
            pb::ChunkPlace* place = reply.add_chunks();
            *place->mutable_id() = id_of(key);
            place->add_replicas("node-1");
            place->add_replicas("node-2");
        }
        reply.set_done(last == ChunkKey{});
        if (!reply.done()) *reply.mutable_last() = id_of(last);
        return reply;
    }

    struct Local {
        ChunkKey key;
        bool old = true;
        bool damaged = false;
    };
    pb::ChunkListReply local(std::vector<Local> chunks, bool more = false) {
        pb::ChunkListReply reply;
        for (const Local& chunk : chunks) {
            pb::ChunkStatus* status = reply.add_chunks();
            *status->mutable_id() = id_of(chunk.key);
            status->set_length(1);
            status->set_damaged(chunk.damaged);
            status->set_allocated_at_us(kit.wall_us() - (chunk.old ? 2 * kGrace : kGrace / 2));
        }
        reply.set_more(more);
        return reply;
    }

    // The leader is asked about what the pages did not name, and says this of all; gives what it was asked about.
    std::vector<uint64_t> judged(pb::ChunkVerdict verdict = pb::CHUNK_UNKNOWN, uint64_t clock_ahead_us = 0) {
        std::vector<uint64_t> numbers;
        const Message asked = kit.take(pb::Envelope::kChunkAudit);
        EXPECT_FALSE(asked->chunk_audit().candidates().empty());
        pb::ChunkAuditReply reply;
        reply.set_clock_us(kit.wall_us() + clock_ahead_us);
        reply.set_began_us(began_us);
        for (const pb::ChunkStatus& candidate : asked->chunk_audit().candidates()) {
            numbers.push_back(candidate.id().number());
            reply.add_verdicts(verdict);
        }
        kit.answer(asked, message_of(reply));
        return numbers;
    }
    // A round in which the leader knows of nothing, up to its question about what is here.
    void round_with_nothing_but(std::vector<Local> chunks) {
        kit.answer(first_audit(), message_of(page({})));
        kit.answer(kit.take(pb::Envelope::kChunkList), message_of(local(std::move(chunks))));
    }
    static std::vector<Local> many(uint64_t count) {
        std::vector<Local> chunks;
        for (uint64_t number = 1; number <= count; number++) chunks.push_back({{1, number}});
        return chunks;
    }

    std::vector<uint64_t> deleted() {
        std::vector<uint64_t> numbers;
        const std::optional<Message> asked = kit.try_take(pb::Envelope::kChunkDelete);
        if (!asked) return numbers;
        for (const pb::ChunkId& id : (*asked)->chunk_delete().ids()) numbers.push_back(id.number());
        kit.answer(*asked, message_of(pb::StatusReply()));
        return numbers;
    }

    uint64_t fetched() {
        const Message asked = kit.take(pb::Envelope::kChunkFetch);
        kit.answer(asked, message_of(pb::StatusReply()));
        return asked->chunk_fetch().place().id().number();
    }

    // Whatever happened: nothing is asked for now, and another round follows in time.
    void expect_round_over() {
        kit.expect_nothing();
        kit.advance(2 * kInterval);
        EXPECT_TRUE(kit.has(pb::Envelope::kChunkAudit));
    }

    StepKit kit{std::make_unique<Repairer>(), {pb::ACTOR_REPAIRER, 0}};
    uint64_t began_us = 0;
};

}  // namespace sandstore

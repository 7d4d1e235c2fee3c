// A Mover on node-1 and what it asks of others, answered from plain tables.
#pragma once

#include <gtest/gtest.h>

#include "actors/chunk/chunk_file.h"
#include "actors/placement/mover.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/kit/step_kit.h"

namespace sandstore {

using Body = pb::Envelope;
using Names = std::vector<std::string>;
inline constexpr uint64_t kDelayUs = 600'000'000;
inline constexpr uint64_t kIntervalUs = 10'000'000;
inline constexpr uint64_t kChunkBytes = 10;

class MoverTest : public testing::Test {
 protected:
    explicit MoverTest(uint64_t repair_bytes_per_s = 0) {
        pb::StartMover start;
        start.set_node_id("node-1");
        start.set_copies(3);
        start.set_chunk_bytes_max(100);
        start.set_interval_ms(kIntervalUs / 1000);
        start.set_repair_delay_us(kDelayUs);
        start.set_repair_bytes_per_s(repair_bytes_per_s);
        kit.deliver(message_of(start), {pb::ACTOR_BOOTSTRAP});
        for (const char* peer : {"node-2", "node-3"}) peer_up(peer);
        configure({"node-1", "node-2", "node-3"});
    }
    void peer_up(const std::string& node) {
        pb::PeerUp up;
        up.set_node_id(node);
        kit.deliver(message_of(up), {pb::PORT_TRANSPORT});
    }
    void peer_down(const std::string& node) {
        pb::PeerDown down;
        down.set_node_id(node);
        kit.deliver(message_of(down), {pb::PORT_TRANSPORT});
    }
    void configure(const Names& members, const Names& leaving = {}) {
        pb::ConfigurationChanged change;
        change.set_index(++configuration_index);
        change.set_committed(true);
        change.mutable_configuration()->set_feature_level(feature_level);
        for (const std::string& node : members) {
            change.mutable_configuration()->add_voters(node);
            pb::RaftMember* address = change.mutable_configuration()->add_addresses();
            address->set_id(node);
            address->set_address(node + ":1");
        }
        for (const std::string& node : leaving) change.mutable_configuration()->add_leaving(node);
        kit.deliver(message_of(change), {pb::ACTOR_RAFT});
    }
    void lead(bool leads = true) {
        pb::RoleChanged role;
        role.set_role(leads ? pb::RoleChanged::LEADER : pb::RoleChanged::FOLLOWER);
        kit.deliver(message_of(role), {pb::ACTOR_RAFT});
    }
    void place(uint64_t number, const Names& replicas) { places[number] = replicas; }
    void hold(const std::string& node, std::set<uint64_t> numbers) { held[node] = std::move(numbers); }

    // What each node says of itself: it holds so many bytes, and has room for as many again as all hold together.
    void tell_stats(uint64_t space) {
        for (const auto& [node, chunks] : held) {
            pb::ChunkStats stats;
            stats.set_node_id(node);
            stats.set_chunk_bytes(chunks.size() * kChunkBytes);
            stats.set_disk_total_bytes(space);
            stats.set_disk_free_bytes(space - chunks.size() * kChunkBytes);
            kit.deliver(message_of(stats), Address(node == "node-1" ? "" : node, pb::ACTOR_CHUNKS));
        }
    }
    void start_job(uint64_t id) {
        job.set_id(id);
        job.set_kind(pb::JOB_REBALANCE);
    }

    // Answers what is asked from `places` and `held` until a round is complete: all fetches and moves succeed.
    // Up to the questions to the nodes.
    void begin_count() {
        kit.advance(Mover::kEarlyRoundUs);
        kit.answer(kit.take(Body::kReadIndex), message_of(pb::ReadIndexReply()));
        kit.answer(kit.take(Body::kQuery), message_of(page()));
    }
    pb::CopiesReport round() {
        for (int step = 0; step < 200; ++step) {
            while (auto read = kit.try_take(Body::kReadIndex)) kit.answer(*read, message_of(pb::ReadIndexReply()));
            while (auto query = kit.try_take(Body::kQuery)) {
                kit.answer(*query, message_of(page((*query)->query().chunks_of_node().after().number())));
            }
            while (auto list = kit.try_take(Body::kChunkList)) answer_list(*list);
            while (auto fetch = kit.try_take(Body::kChunkFetch)) answer_fetch(*fetch);
            while (auto move = kit.try_take(Body::kPropose)) answer_move(*move);
            while (auto report = kit.try_take(Body::kCopiesReport)) {
                const pb::CopiesReport& told = (*report)->copies_report();
                if (told.current() && std::exchange(rounds, told.rounds()) != told.rounds()) return told;
            }
            kit.fire_next_timer();
        }
        ADD_FAILURE() << "no round was completed";
        return {};
    }
    pb::QueryResult page(uint64_t after = 0) const {
        pb::QueryResult result;
        if (job.id() != 0) *result.add_jobs() = job;
        for (const auto& [number, replicas] : places) {
            if (number <= after) continue;
            if (result.chunks_size() == page_chunks) {
                result.set_more(true);
                break;
            }
            pb::ChunkPlace* place = result.add_chunks();
            *place->mutable_id() = id_of({1, number});
            place->set_allocated_at_us(5);
            for (const std::string& node : replicas) place->add_replicas(node);
            if (own_numbers.contains(number)) place->set_copies(own_numbers.at(number));
            if (number >= first_part && number < first_part + parts) fill_stripe(place);
            *result.mutable_last_chunk() = place->id();
        }
        return result;
    }
    // Any two of the parts give back the others.
    void fill_stripe(pb::ChunkPlace* place) const {
        if (place->copies() == 0) place->set_copies(1);
        *place->mutable_stripe()->mutable_first() = id_of({1, first_part});
        place->mutable_stripe()->set_data(2);
        for (uint64_t i = 0; i < parts; ++i) place->mutable_stripe()->add_parts();
    }
    void answer_list(const Message& list) {
        pb::ChunkListReply reply;
        const std::string node = list->to_node().empty() ? "node-1" : list->to_node();
        for (const uint64_t number : held[node]) {
            const ChunkKey key{1, number};
            if (key <= key_of(list->chunk_list().after()) || key > key_of(list->chunk_list().until())) continue;
            pb::ChunkStatus& chunk = *reply.add_chunks();
            *chunk.mutable_id() = id_of(key);
            chunk.set_length(kChunkBytes);
        }
        kit.answer(list, message_of(reply));
    }
    void answer_fetch(const Message& fetch) {
        const std::string node = fetch->to_node().empty() ? "node-1" : fetch->to_node();
        const pb::ChunkPlace& place = fetch->chunk_fetch().place();
        EXPECT_EQ(place.replicas(0), node);
        EXPECT_LE(static_cast<size_t>(place.replicas_size()), kChunkReplicasMax) << "more no node takes";
        EXPECT_EQ(std::set<std::string>(place.replicas().begin(), place.replicas().end()).size(),
                  static_cast<size_t>(place.replicas_size()))
            << "nor does one take a node twice";
        fetches.push_back(str_cat(node, " ", place.id().number()));
        if (full.contains(node)) return kit.fail(fetch, pb::STATUS_ENOSPC, "its disk is full");
        held[node].insert(place.id().number());
        kit.answer(fetch, message_of(pb::StatusReply()));
    }
    void answer_move(const Message& propose) {
        pb::Command command;
        ASSERT_TRUE(command.ParseFromString(std::string(propose.payload.flat().flat_view())));
        pb::MutationResult result;
        if (command.mutation().has_end_job()) {
            EXPECT_EQ(std::exchange(job, {}).id(), command.mutation().end_job().job_id());
        }
        for (const pb::MoveChunks::Move& move : command.mutation().move_chunks().moves()) {
            EXPECT_EQ(Names(move.from().begin(), move.from().end()), places.at(move.id().number()));
            const auto intact = [&](const auto& nodes) {
                return std::ranges::count_if(
                    nodes, [&](const std::string& node) { return held[node].contains(move.id().number()); });
            };
            const auto own = own_numbers.find(move.id().number());
            const int64_t wanted = move.id().number() >= first_part ? 1 : own == own_numbers.end() ? 3 : own->second;
            EXPECT_GE(intact(move.to()), std::min<int64_t>(wanted, intact(move.from()))) << move.ShortDebugString();
            places[move.id().number()] = Names(move.to().begin(), move.to().end());
            result.set_moved(result.moved() + 1);
        }
        pb::ProposeReply reply;
        reply.set_result(result.SerializeAsString());
        kit.answer(propose, message_of(reply));
    }
    static pb::CopiesReport::Node count_of(const pb::CopiesReport& report, const std::string& node) {
        for (const pb::CopiesReport::Node& line : report.nodes()) {
            if (line.node_id() == node) return line;
        }
        return {};
    }

    StepKit kit{std::make_unique<Mover>(), {pb::ACTOR_MOVER}};
    uint64_t configuration_index = 0;
    uint32_t feature_level = 0;
    uint64_t rounds = 0;  // Of the report that round() gave last.
    int page_chunks = 1000;
    pb::Job job;  // 0: there is none.
    std::map<uint64_t, Names> places;
    std::map<uint64_t, uint32_t> own_numbers;
    uint64_t first_part = 1000;  // Of a stripe of so many.
    uint64_t parts = 0;
    std::map<std::string, std::set<uint64_t>> held;
    Names fetches;
    std::set<std::string> full;  // Nodes that take no more.
};

}  // namespace sandstore

#include "tests/sim/census/chunk_site.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"

namespace sandstore {

uint64_t ChunkSite::Walk::short_of_replicas() const {
    return static_cast<uint64_t>(std::ranges::count_if(chunks, [](const auto& entry) {
        const pb::ChunkPlace& place = entry.second.place;
        return entry.second.holders.size() < (place.copies() == 0 ? kSimCopies : place.copies());
    }));
}

uint64_t ChunkSite::Walk::unreadable(const std::string& without) const {
    const auto is_held = [&](const Chunk& chunk) { return chunk.holders.size() > chunk.holders.count(without); };
    uint64_t found = 0;
    for (const auto& [key, chunk] : chunks) {
        const pb::Stripe& stripe = chunk.place.stripe();
        uint32_t held = 0;
        for (uint64_t i = 0; i < static_cast<uint64_t>(stripe.parts_size()); ++i) {
            if (is_held(chunks.at({key.term, stripe.first().number() + i}))) ++held;
        }
        if (chunk.place.has_stripe() ? held < stripe.data() : !is_held(chunk)) ++found;
    }
    return found;
}

uint64_t ChunkSite::Walk::places_on(const std::string& node) const {
    return static_cast<uint64_t>(std::ranges::count_if(
        chunks, [&](const auto& entry) { return std::ranges::count(entry.second.place.replicas(), node) > 0; }));
}

ChunkSite::ChunkSite(int nodes, uint64_t seed, const SimOptions& options, DigestBucketSizes buckets)
    : chunk_bytes_(options.client_chunk_bytes), cluster_(nodes, seed, options) {
    digest_bucket_sizes = buckets;
    cluster_.on_deliver = [this](const std::string& node, const Message& message) {
        if (message->to_actor() == pb::ACTOR_MOVER)
            listed_ += static_cast<uint64_t>(message->query_result().chunks_size());
        if (message->from_actor() == pb::ACTOR_MOVER && message->has_chunk_fetch()) ++fetches_[node];
    };
    for (int i = 0; i < nodes; ++i) cluster_.start(cluster_.ids()[static_cast<size_t>(i)]);
    cluster_.add_client("client-1");
    EXPECT_TRUE(await_health());
}

ChunkSite::~ChunkSite() {
    digest_bucket_sizes = {};
}

void ChunkSite::make_directory(const std::string& path, uint32_t copies, uint32_t data, uint32_t parity) {
    pb::Mutation make;
    make.mutable_make_directory()->mutable_at()->set_path(path);
    cluster_.call("client-1", message_of(std::move(make)));
    pb::Mutation set;
    set.mutable_set_attributes()->mutable_at()->set_path(path);
    if (data == 0) set.mutable_set_attributes()->set_copies(copies);
    if (data != 0) set.mutable_set_attributes()->mutable_coding()->set_data(data);
    if (data != 0) set.mutable_set_attributes()->mutable_coding()->set_parity(parity);
    const Message reply = cluster_.call("client-1", message_of(std::move(set)));
    EXPECT_TRUE(reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK)
        << reply->ShortDebugString();
}

void ChunkSite::write(const std::string& directory, uint64_t chunks) {
    constexpr uint64_t kChunksPerFile = 32;
    for (uint64_t done = 0; done < chunks; done += kChunksPerFile) {
        pb::ClientWrite file;
        file.mutable_at()->set_path(str_cat(directory, "/", ++files_));
        file.set_create(true);
        const std::string content(std::min(kChunksPerFile, chunks - done) * chunk_bytes_, 'x');
        const Message reply = cluster_.call("client-1", message_of(std::move(file), Payload(content)));
        ASSERT_TRUE(reply->has_client_write_reply() && reply->client_write_reply().status().code() == pb::STATUS_OK)
            << reply->ShortDebugString();
    }
}

void ChunkSite::change_members(pb::ChangeMembership::Change::Kind kind, const std::string& node) {
    pb::ChangeMembership request;
    request.add_changes()->set_kind(kind);
    request.mutable_changes(0)->set_node_id(node);
    const Message reply = ask(cluster_.leader(), pb::ACTOR_STATUS, message_of(std::move(request)));
    EXPECT_TRUE(reply->has_membership_changed() && reply->membership_changed().status().code() == pb::STATUS_OK)
        << reply->ShortDebugString();
}

void ChunkSite::replace_chunk_disks(const std::string& node) {
    cluster_.kill(node);
    for (const auto& disk : cluster_.chunk_disks(node)) {
        disk->set_broken(0);
        disk->wipe();
    }
    cluster_.disk(node).remove_file("chunk-disks.json");
    cluster_.start(node);
}

pb::ClusterStatus ChunkSite::status() {
    const std::string leader = cluster_.leader();
    if (leader.empty()) return {};
    return ask(leader, pb::ACTOR_STATUS, message_of(pb::ClusterStatusRequest()))->cluster_status();
}

pb::CopiesReport ChunkSite::report() {
    const pb::ClusterStatus now = status();
    const auto leader = std::ranges::find(now.nodes(), now.leader_id(), &pb::NodeStatus::id);
    return leader == now.nodes().end() ? pb::CopiesReport() : leader->copies_report();
}

ChunkSite::Walk ChunkSite::walk() {
    Walk walk;
    pb::Query query;
    query.mutable_chunks_of_node()->set_every_node(true);
    for (bool more = true; more;) {
        const Message reply = ask(cluster_.leader(), pb::ACTOR_STATE_MACHINE, message_of(pb::Query(query)));
        for (const pb::ChunkPlace& place : reply->query_result().chunks())
            walk.chunks[key_of(place.id())].place = place;
        *query.mutable_chunks_of_node()->mutable_after() = reply->query_result().last_chunk();
        more = reply->query_result().more();
    }
    for (const std::string& node : cluster_.ids()) {
        pb::ChunkList list;
        for (bool more = cluster_.is_running(node); more;) {
            const Message reply = ask(node, pb::ACTOR_CHUNKS, message_of(pb::ChunkList(list)));
            for (const pb::ChunkStatus& held : reply->chunk_list_reply().chunks()) {
                *list.mutable_after() = held.id();
                const auto chunk = walk.chunks.find(key_of(held.id()));
                if (held.damaged() || chunk == walk.chunks.end()) continue;
                if (std::ranges::count(chunk->second.place.replicas(), node) > 0) chunk->second.holders.insert(node);
            }
            more = reply->chunk_list_reply().more();
        }
    }
    return walk;
}

bool ChunkSite::await(const std::function<bool()>& holds, uint64_t limit_us) {
    for (const uint64_t end_us = now_us() + limit_us; now_us() < end_us; run_for(kSecondUs / 10)) {
        if (holds()) return true;
    }
    return false;
}

bool ChunkSite::await_health() {
    return await(
        [this] { return cluster_health(status()).yes && report().current() && report().copies_to_make() == 0; });
}

Message ChunkSite::ask(const std::string& node, pb::ActorKind actor, Message request) {
    std::optional<Message> answer;
    cluster_.runtime().node(node)->ask(actor, std::move(request), 10 * kSecondUs,
                                       [&answer](Message reply) { answer = std::move(reply); });
    cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 20 * kSecondUs);
    return answer ? std::move(*answer) : Message();
}

}  // namespace sandstore

// FileService: places for new chunks. The leader gives them without asking anybody, unless somebody has said how many
// copies certain files shall have: then its own state machine knows.
#include <algorithm>

#include "actors/frontend/file_service.h"
#include "actors/fs/file_coding.h"
#include "actors/fs/limits.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

void FileService::on_allocate_chunks(Message message, Context& context) {
    const Origin origin = origin_of(message, context);
    const pb::AllocateChunks& request = message->allocate_chunks();
    const uint32_t count = request.count();
    if (count < 1 || count > kAllocationsPerRequestMax) {
        return refuse(origin, pb::STATUS_INVALID_ARGUMENT, "count must be between 1 and 64", context);
    }
    if (request.avoid_size() > kReplicasMax) {
        return refuse(origin, pb::STATUS_INVALID_ARGUMENT, "avoid may list at most 16 nodes", context);
    }
    if (!pb::Acknowledge_IsValid(request.acknowledge())) {
        return refuse(origin, pb::STATUS_INVALID_ARGUMENT, "acknowledge must be one, quorum or all", context);
    }
    const FileCoding coding = coding_of(request.coding());
    if (request.has_coding() && (!is_coded(coding) || count != coding.data + coding.parity)) {
        return refuse(origin, pb::STATUS_INVALID_ARGUMENT,
                      "a stripe must have 2 to 8 data fragments and 1 to 4 parity fragments", context);
    }
    if (!admit(origin, true, context)) return;
    if (!role_known_) return refuse(origin, not_leader(""), context);
    // By then this node has also heard whether some files have their own replication factor.
    if (is_clock_unknown() || logged_term_ != role_.term()) return wait_for_clock(std::move(message), context);
    if (request.has_coding()) return give_parts(origin, request, context);
    if (!own_copies_) return give_places(origin, request, 0, context);
    // What this node has applied: a number that is being set at this moment may be missed.
    Pending pending;
    pending.origin = origin;
    pending.allocation = request;
    pb::Query query;
    query.mutable_copies_at()->mutable_at()->set_inode(request.inode());
    query.mutable_copies_at()->mutable_at()->set_path(request.path());
    if (request.has_coded_like()) {
        query.mutable_copies_at()->mutable_coded_like()->set_inode(request.coded_like().inode());
        query.mutable_copies_at()->mutable_coded_like()->set_path(request.coded_like().path());
    }
    query.set_default_copies(settings_.copies());
    ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), std::move(pending), context);
}

// Returns true if it has answered that the writer is to store stripes instead of replicas.
bool FileService::offer_coding(const Origin& origin, const pb::AllocateChunks& request, const pb::Coding& coding,
                               Context& context) {
    if (!request.has_coded_like() || !is_coded(coding_of(coding)) || usable_level() < feature::kCodedWrites)
        return false;
    if (std::min(request.chunk_bytes(), settings_.chunk_bytes_max()) < coding.data() * kCodedPartBytesMin) return false;
    if (!placement_.stripe_obstacle(coding.data(), coding.parity(), Placement::Among::kWritable).empty()) return false;
    pb::AllocateChunksReply reply;
    *reply.mutable_coding() = coding;
    reply.set_chunk_bytes_max(settings_.chunk_bytes_max());
    answer(origin, pb::STATUS_OK, message_of(std::move(reply)), context);
    return true;
}

// `own_copies`: how many there shall be of these chunks; 0: as many as of all others.
void FileService::give_places(const Origin& origin, const pb::AllocateChunks& request, uint32_t own_copies,
                              Context& context) {
    if (!is_leader()) return refuse(origin, not_leader(role_.leader_id()), context);  // Not any more.
    Placement::Wish wish{own_copies == 0 ? settings_.copies() : own_copies, settings_.chunk_bytes_max(), {}};
    if (request.chunk_bytes() > 0) wish.chunk_bytes = std::min(wish.chunk_bytes, request.chunk_bytes());
    wish.avoid.assign(request.avoid().begin(), request.avoid().end());
    wish.acknowledge = request.acknowledge();
    pb::AllocateChunksReply reply;
    bool in_parts = true;
    for (uint32_t i = 0; i < request.count(); ++i) {
        pb::ChunkPlace* place = reply.add_places();
        place->mutable_id()->set_term(allocation_term_);
        place->mutable_id()->set_number(next_number_);
        std::string why;
        const auto random = [&context] { return context.random(); };
        const Placement::Choice choice = placement_.choose(wish, random, place, &why);
        if (choice != Placement::Choice::kMade) {
            const bool full = choice == Placement::Choice::kNoRoom;
            return refuse(origin, full ? pb::STATUS_ENOSPC : pb::STATUS_UNAVAILABLE, why, context);
        }
        ++next_number_;
        in_parts = in_parts && nodes_.all_take_parts(*place);
        place->set_copies(own_copies);
        place->set_allocated_at_us(allocation_time_us(context));
    }
    reply.set_chunk_bytes_max(settings_.chunk_bytes_max());
    reply.set_checked_coding(request.has_coded_like() && usable_level() >= feature::kCodedWrites);
    if (in_parts) reply.set_part_bytes(settings_.part_bytes());
    answer(origin, pb::STATUS_OK, message_of(std::move(reply)), context);
}

uint64_t FileService::allocation_time_us(Context& context) const {
    const uint64_t clock_us = cluster_clock_us(context);
    return clock_us == 0 ? context.wall_us() : clock_us;
}

// The parts of one stripe: the loss of a node shall cost it no more than one of them, and the loss of a zone or rack no
// more than its parity. Otherwise the request is refused, and the file keeps its replicas.
void FileService::give_parts(const Origin& origin, const pb::AllocateChunks& request, Context& context) {
    if (!is_leader()) return refuse(origin, not_leader(role_.leader_id()), context);
    // A writer names its file. It stores replicas instead, so its client library must not repeat the request.
    const pb::StatusCode refusal =
        request.path().empty() && !request.has_coded_like() ? pb::STATUS_UNAVAILABLE : pb::STATUS_ENOSPC;
    const uint32_t parts = request.count();
    const uint32_t parity = request.coding().parity();
    const std::string obstacle = placement_.stripe_obstacle(parts - parity, parity, Placement::Among::kWritable);
    if (!obstacle.empty()) return refuse(origin, refusal, obstacle, context);
    const uint64_t part_bytes = std::min(request.chunk_bytes(), settings_.chunk_bytes_max());
    const Placement::Wish wish{parts, part_bytes, {}, pb::ACKNOWLEDGE_ALL, parity};
    pb::ChunkPlace nodes;
    nodes.mutable_id()->set_term(allocation_term_);
    nodes.mutable_id()->set_number(next_number_);
    std::string why;
    const Placement::Choice choice = placement_.choose(
        wish, [&context] { return context.random(); }, &nodes, &why);
    if (choice != Placement::Choice::kMade) {
        return refuse(origin, refusal, str_cat("a stripe of ", parts, " fragments cannot be placed: ", why), context);
    }
    pb::AllocateChunksReply reply;
    for (uint32_t i = 0; i < parts; ++i) {
        // Parity is hardly ever read: each node gets some.
        const int node = static_cast<int>((next_number_ / parts + i) % parts);
        pb::ChunkPlace* place = reply.add_places();
        place->mutable_id()->set_term(allocation_term_);
        place->mutable_id()->set_number(next_number_ + i);
        place->add_replicas(nodes.replicas(node));
        place->add_addresses(nodes.addresses(node));
        place->set_acknowledgements_needed(1);
        place->set_allocated_at_us(allocation_time_us(context));
    }
    next_number_ += parts;
    if (!request.path().empty()) reply.set_chunk_bytes_max(settings_.chunk_bytes_max());
    answer(origin, pb::STATUS_OK, message_of(std::move(reply)), context);
}

}  // namespace sandstore

// FileService: places for new chunks. The leader gives them without asking anybody, unless the replication factor or
// the erasure coding can depend on the file: then its own state machine knows.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "actors/frontend/file_service.h"
#include "actors/fs/file_coding.h"
#include "actors/fs/limits.h"
#include "actors/placement/coding_policy.h"
#include "runtime/features/coding.h"
#include "runtime/message_of.h"
#include "runtime/redundancy.h"
#include "runtime/text.h"
#include "runtime/usable_capacity.h"

namespace sandstore {

void FileService::update_coding_policy(Context& context) {
    policy_labels_version_ = nodes_.labels_version();
    if (!has_files() || !started_ || usable_level() < feature::kAutoCoding) return;
    coding_policy_ = derive_coding_policy(nodes_, configuration_, settings_.copies());
    if (!is_leader()) return;
    if (const std::string policy = coding_policy_->SerializeAsString(); std::exchange(told_policy_, policy) != policy)
        context.send(pb::ACTOR_CODER, message_of(*coding_policy_));
}

uint32_t FileService::default_copies() const {
    return default_copies_for(settings_.copies(), configuration_);
}

void FileService::add_defaults(pb::Query* query) const {
    query->set_default_copies(default_copies());
    query->clear_coding_policy();
    if (coding_policy_) *query->mutable_coding_policy() = *coding_policy_;
}

// The state machine has filled in the directory's scheme and replication factor.
void FileService::fill_usable_space(pb::QueryResult* result) const {
    const uint32_t copies = result->usable_copies() != 0 ? result->usable_copies() : default_copies();
    const UsableCapacity::Estimate estimate = nodes_.usable_capacity().estimate(result->coding(), copies);
    result->set_usable_total_bytes(estimate.total_bytes);
    result->set_usable_free_bytes(estimate.free_bytes);
    result->set_stranded_bytes(estimate.stranded_bytes);
    result->set_usable_copies(nodes_.copies_of(copies));
}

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
    const bool may_be_coded =
        (request.has_coded_like() || request.may_code()) && coding_policy_ && coding_policy_->is_default();
    if (!own_copies_ && !may_be_coded) return give_places(origin, request, 0, context);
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
    } else if (request.may_code()) {
        *query.mutable_copies_at()->mutable_coded_like() = query.copies_at().at();
    }
    add_defaults(&query);
    ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), std::move(pending), context);
}

// Returns true if it has answered that the writer is to store stripes instead of replicas.
bool FileService::offer_coding(const Origin& origin, const pb::AllocateChunks& request, const pb::Coding& coding,
                               Context& context) {
    const bool is_wanted = request.has_coded_like() || (request.may_code() && coding.narrows());
    if (!is_wanted || !is_coded(coding_of(coding)) || usable_level() < feature::kCodedWrites) return false;
    const uint64_t bytes = std::min(request.chunk_bytes(), settings_.chunk_bytes_max());
    const uint32_t data =
        std::min(data_for_length(coding.data(), bytes), placement_.writable_data_max(coding.parity(), {}));
    if (data < (coding.narrows() ? kCodedDataMin : coding.data())) return false;
    pb::AllocateChunksReply reply;
    *reply.mutable_coding() = coding;
    if (!request.narrows()) reply.mutable_coding()->set_data(data);  // A writer of release 0.6 takes it as it is.
    reply.set_chunk_bytes_max(settings_.chunk_bytes_max());
    answer(origin, pb::STATUS_OK, message_of(std::move(reply)), context);
    return true;
}

// `own_copies`: how many there shall be of these chunks; 0: as many as of all others.
void FileService::give_places(const Origin& origin, const pb::AllocateChunks& request, uint32_t own_copies,
                              Context& context) {
    if (!is_leader()) return refuse(origin, not_leader(role_.leader_id()), context);  // Not any more.
    Placement::Wish wish{own_copies == 0 ? default_copies() : own_copies, settings_.chunk_bytes_max(), {}};
    if (request.chunk_bytes() > 0) wish.chunk_bytes = std::min(wish.chunk_bytes, request.chunk_bytes());
    wish.avoid.assign(request.avoid().begin(), request.avoid().end());
    wish.acknowledge = request.acknowledge();
    wish.waits_for_all_healthy = coding_policy_ && coding_policy_->promised() != 0;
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

std::string FileService::place_stripe(const FileCoding& coding, uint64_t part_bytes,
                                      const std::vector<std::string>& avoid, pb::ChunkPlace* nodes, Context& context) {
    std::string why = placement_.stripe_obstacle(coding.data, coding.parity, Placement::Among::kWritable);
    if (!why.empty()) return why;
    const uint32_t parts = coding.data + coding.parity;
    const Placement::Wish wish{parts, std::min(part_bytes, settings_.chunk_bytes_max()), avoid, pb::ACKNOWLEDGE_ALL,
                               coding.parity};
    nodes->Clear();
    nodes->mutable_id()->set_term(allocation_term_);
    nodes->mutable_id()->set_number(next_number_);
    const auto random = [&context] { return context.random(); };
    if (placement_.choose(wish, random, nodes, &why) == Placement::Choice::kMade) return "";
    return str_cat("a stripe of ", parts, " fragments cannot be placed: ", why);
}

// The parts of one stripe: the loss of a node shall cost it no more than one of them, and the loss of a host, rack or
// zone no more than its parity. Otherwise the stripe is narrowed or refused, and the file keeps its replicas.
void FileService::give_parts(const Origin& origin, const pb::AllocateChunks& request, Context& context) {
    if (!is_leader()) return refuse(origin, not_leader(role_.leader_id()), context);
    // A writer names its file. It stores replicas instead, so its client library must not repeat the request.
    const pb::StatusCode refusal =
        request.path().empty() && !request.has_coded_like() ? pb::STATUS_UNAVAILABLE : pb::STATUS_ENOSPC;
    FileCoding coding = coding_of(request.coding());
    const bool narrows = request.coding().narrows() && request.stripe_bytes() != 0;
    pb::ChunkPlace nodes;
    std::string why;
    if (narrows) {
        const std::vector<std::string> avoid(request.avoid().begin(), request.avoid().end());
        const uint64_t bytes = std::min(request.stripe_bytes(), settings_.chunk_bytes_max());
        why = "too few nodes take writes for the narrowest stripe";
        // Nodes that are nearly full count as writable, but may not be chosen.
        coding.data = std::min(coding.data, placement_.writable_data_max(coding.parity, avoid));
        for (; coding.data >= kCodedDataMin; --coding.data) {
            why = place_stripe(coding, (bytes + coding.data - 1) / coding.data, avoid, &nodes, context);
            if (why.empty()) break;
        }
    } else {
        why = place_stripe(coding, request.chunk_bytes(), {}, &nodes, context);
    }
    if (!why.empty()) return refuse(origin, refusal, why, context);
    const uint32_t parts = coding.data + coding.parity;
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

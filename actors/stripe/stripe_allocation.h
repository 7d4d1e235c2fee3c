// How a writer asks the leader for the places of a stripe, and reads the answer.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "actors/fs/file_coding.h"
#include "actors/fs/limits.h"
#include "messages/chunk.pb.h"

namespace sandstore {

// A scheme that narrows is tried on other nodes after a failure, before the writer stores replicas.
inline constexpr unsigned kStripeAttemptsMax = 3;

// Returns nothing if `bytes` are too short for `coding`. The leader refuses the request with ENOSPC, provided that it
// has a path or `coded_like`. `avoid` lists nodes that have just failed.
inline std::optional<pb::AllocateChunks> stripe_allocation(const pb::Coding& coding, uint64_t bytes,
                                                           const std::set<std::string>& avoid) {
    const uint32_t data = data_for_length(coding.data(), bytes);
    if (data < kCodedDataMin || (!coding.narrows() && data < coding.data())) return std::nullopt;
    pb::AllocateChunks request;
    *request.mutable_coding() = coding;
    request.mutable_coding()->set_data(data);
    request.set_count(data + coding.parity());
    request.set_chunk_bytes((bytes + data - 1) / data);
    if (!coding.narrows()) return request;
    request.set_stripe_bytes(bytes);
    for (const std::string& node : avoid) {
        if (request.avoid_size() < kReplicasMax) request.add_avoid(node);
    }
    return request;
}

// Returns the number of data fragments that the leader has placed, or 0 if the reply is no stripe for `coding`.
inline uint32_t placed_data_fragments(const pb::Coding& coding, const pb::AllocateChunksReply& reply) {
    const auto places = static_cast<uint32_t>(reply.places_size());
    const bool is_stripe = places >= kCodedDataMin + coding.parity() && places <= coding.data() + coding.parity();
    const bool is_whole = places == coding.data() + coding.parity();
    return is_stripe && (coding.narrows() || is_whole) ? places - coding.parity() : 0;
}

}  // namespace sandstore

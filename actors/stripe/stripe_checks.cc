#include "actors/stripe/stripe_checks.h"

#include <algorithm>

#include "actors/chunk/chunk_checks.h"
#include "actors/chunk/chunk_key.h"
#include "actors/fs/file_coding.h"

namespace sandstore {

namespace {

// Nobody makes this node talk to an address of his own choice.
bool are_nodes(const google::protobuf::RepeatedPtrField<std::string>& nodes) {
    return !nodes.empty() && nodes.size() <= kReplicasMax && std::ranges::all_of(nodes, is_node_id);
}

}  // namespace

uint64_t part_bytes(uint64_t bytes, uint32_t data) {
    return (bytes + data - 1) / data;
}

uint32_t wanted_part(const pb::ChunkGet& get, std::string* why) {
    const pb::Stripe& stripe = get.stripe();
    const auto parts = static_cast<uint32_t>(stripe.parts_size());
    const uint64_t part = get.id().number() - stripe.first().number();
    if (parts <= stripe.data() || !is_coded({stripe.data(), parts - stripe.data()})) {
        *why = "a stripe must have 2 to 8 data fragments and 1 to 4 parity fragments";
    } else if (get.id().term() != stripe.first().term() || part >= parts) {
        *why = "the chunk is not a fragment of the stripe";
    } else if (get.length() == 0 || get.length() > kChunkBytesStored) {
        *why = "a range must be 1 byte to 8 MiB long";
    } else if (!std::ranges::all_of(stripe.parts(), [](const auto& one) { return are_nodes(one.nodes()); })) {
        *why = "a fragment has no valid node";
    }
    return static_cast<uint32_t>(part);
}

std::string check_stripe_write(const pb::StripeWrite& write) {
    const auto parts = static_cast<uint32_t>(write.parts_size());
    if (parts <= write.data() || !is_coded({write.data(), parts - write.data()})) {
        return "a stripe must have 2 to 8 data fragments and 1 to 4 parity fragments";
    }
    if (write.sources().empty() || write.sources_size() > kCodedExtentsMax)
        return "the stripe has no source extents, or too many";
    uint64_t bytes = 0;
    for (const pb::StripeWrite::Source& source : write.sources()) {
        if (source.length() == 0 || source.length() > kChunkBytesStored) return "a source extent is empty or too long";
        if (!are_nodes(source.chunk().replicas())) return "a source extent has no valid replicas";
        bytes += source.length();
    }
    if (bytes > kChunkBytesStored) return "a stripe may hold at most 8 MiB of data";
    const bool placed = std::ranges::all_of(write.parts(), [](const pb::ChunkPlace& part) {
        return part.replicas_size() == 1 && are_nodes(part.replicas());
    });
    return placed ? "" : "each fragment must be placed on exactly one node";
}

}  // namespace sandstore

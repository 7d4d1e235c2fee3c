// Checks and orders the replicas of a new chunk. The first replica takes the bytes and forwards them to the others.
// Internal to the client library.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "client/calls.h"
#include "client/leader_finder.h"
#include "messages/chunk.pb.h"

namespace sandstore {

inline bool place_is_usable(const pb::ChunkPlace& place) {
    return place.has_id() && place.replicas_size() > 0 && place.replicas_size() == place.addresses_size() &&
           is_server_address(place.addresses(0));
}

inline bool on_the_same_nodes(const pb::ChunkPlace& a, const pb::ChunkPlace& b) {
    const auto& of_a = a.replicas();
    return of_a.size() == b.replicas_size() && std::is_permutation(of_a.begin(), of_a.end(), b.replicas().begin());
}

inline void begin_with_replica(int replica, pb::ChunkPlace* place) {
    auto& addresses = *place->mutable_addresses();
    auto& replicas = *place->mutable_replicas();
    std::rotate(addresses.begin(), addresses.begin() + replica, addresses.end());
    std::rotate(replicas.begin(), replicas.begin() + replica, replicas.end());
}

inline void ask_next_replica(pb::ChunkPlace* place) {
    if (place->replicas_size() > 1) begin_with_replica(1, place);
}

// Begins with the nearest healthy replica.
inline void put_trusted_first(pb::ChunkPlace* place, const Calls& calls, uint64_t now_us) {
    const auto rank = [&](const std::string& address) {
        return std::pair(!is_server_address(address), calls.rank_of(address, now_us));
    };
    const auto& addresses = place->addresses();
    begin_with_replica(static_cast<int>(std::ranges::min_element(addresses, {}, rank) - addresses.begin()), place);
}

}  // namespace sandstore

// Who can give the bytes of a chunk, in the order to ask them.
#pragma once

#include <string>
#include <vector>

#include "client/calls.h"
#include "messages/chunk.pb.h"
#include "runtime/actor.h"

namespace sandstore {

struct ChunkSource {
    std::string server;
    bool computes = false;  // From the other parts of its stripe: it has none of it.
    PeerTable::Rank rank = PeerTable::Rank::kHealthy;

    pb::ActorKind actor() const { return computes ? pb::ACTOR_STRIPES : pb::ACTOR_CHUNKS; }
};

// Returns the replicas, and for a fragment some nodes that can reconstruct it. The client's own node comes first, then
// its zone, and equal ones in random order. Nodes that are unreachable or slow come last.
std::vector<ChunkSource> sources_of(const pb::ChunkPlace& place, const Calls& calls, Context& context);

// Returns the hedge for `get` at sources[next], if there is such a source and it is healthy. `stripe` may be null.
std::optional<CallRequest::Hedge> hedge_at(const std::vector<ChunkSource>& sources, size_t next,
                                           const pb::ChunkGet& get, const pb::Stripe* stripe);

}  // namespace sandstore

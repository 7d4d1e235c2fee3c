// Stores one chunk of a blob, as replicas or as a stripe, without committing it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "runtime/task_owner.h"
#include "services/objects/router.h"

namespace sandstore::s3 {

class ObjectStore;

// It keeps placements for later chunks, so it is meant to live for about a second. It must outlive its tasks.
class ChunkWriter : public TaskOwner {
 public:
    ChunkWriter(ObjectStore& store, std::string_view table);

    // Both return the length and the chunks once these are durable. They throw Error.
    // Returns nothing if the cluster wants shorter chunks, or has no room for a batch of them.
    Task<std::optional<pb::StoredBlob>> store_replicas(Payload bytes, pb::Acknowledge acknowledge);
    // Returns nothing if the content is too short for `coding`, or no stripe can be stored.
    Task<std::optional<pb::StoredBlob>> store_stripe(Payload bytes, pb::Coding coding);
    Task<> prefetch_places();  // For a few small chunks, which saves each of them a round trip.

 private:
    using Place = pb::ClientWrite::Uncommitted;

    Task<std::optional<Place>> take_place(uint64_t bytes, pb::Acknowledge acknowledge);
    Task<std::optional<pb::StoredBlob>> try_stripe(Payload bytes, pb::Coding coding,
                                                   std::set<std::string>* failed_nodes);
    Task<Message> put(Place place, Payload bytes, pb::Acknowledge acknowledge);

    Router& router_;
    const std::string directory_;
    std::map<std::pair<uint64_t, pb::Acknowledge>, std::vector<Place>> spare_places_;  // By the chunk's length.
    uint64_t chunks_ = 0;
};

// Frees chunks that nothing will commit. Those that are in use stay. After a failure they are deleted as orphans.
Task<> abandon_chunks(Router& router, std::vector<pb::ChunkPlace> chunks);

// Returns the ClientRead.hint for a whole blob.
pb::QueryResult hint_for(const World& world, const pb::StoredBlob& stored);

}  // namespace sandstore::s3

// How to choose the nodes of a chunk, one small class for each way. A strategy knows nothing but what it is told of the
// nodes, keeps no state that matters, and is asked once for each copy: which of the nodes that are free for it gets the
// next one. Which nodes are free (up, with room, not about to leave) is decided before (placement.h), for all alike.
//
// A new one: a class here, its name in PlacementStrategy (messages/chunk.proto) and in make_placement_strategy(), its
// tests in tests/unit/fs/placement_strategy_test.cc, and a line in docs/operations/replication.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "messages/chunk.pb.h"

namespace sandstore {

// A member of the cluster as strategies see it.
struct Home {
    enum class State : uint8_t {
        kFree,
        kTaken,  // It has a copy, or is to get one.
        kOut     // It comes into question only when no better one is left, or not at all.
    };
    std::string_view id;
    std::string_view zone;  // Empty: not known.
    std::string_view rack;  // Of those in its zone. Empty: not known.
    bool nearly_full = false;
    uint64_t load_bytes = 0;
    uint64_t lot = 0;  // Drawn for this chunk: decides between equals.
    State state = State::kFree;
    double draw = 0;  // Drawn for this chunk by free space (space_draw.h): the lowest come first.
    std::string_view host = {};
};

class PlacementStrategy {
 public:
    virtual ~PlacementStrategy() = default;
    // Which of `homes`, all members by id, gets the next copy of the chunk: a free one. There is one.
    virtual size_t choose(const ChunkKey& chunk, const std::vector<Home>& homes) const = 0;
};

// Drawn by free space, each in another zone as far as zones are known.
class LoadPlacement final : public PlacementStrategy {
 public:
    size_t choose(const ChunkKey& chunk, const std::vector<Home>& homes) const override;
};

// Consistent hashing: each node stands on a ring in many places, and a chunk goes to the nodes that come next after its
// own. When a node comes or goes, only those chunks have another home that get it or had it.
class RingPlacement final : public PlacementStrategy {
 public:
    size_t choose(const ChunkKey& chunk, const std::vector<Home>& homes) const override;

 private:
    static constexpr size_t kPlacesOfNode = 128;     // The more, the more even: shares differ by a tenth or so.
    static constexpr size_t kNodesRemembered = 512;  // Their places follow from their names; saves counting them again.
    using Places = std::array<uint64_t, kPlacesOfNode>;

    const Places& places_of(std::string_view node) const;

    mutable std::map<std::string, Places, std::less<>> places_;
};

// The chunk's number modulo the number of members, and those that follow: all get the same, whatever they are like.
class ModuloPlacement final : public PlacementStrategy {
 public:
    size_t choose(const ChunkKey& chunk, const std::vector<Home>& homes) const override;
};

// Each copy in another zone, then in another rack, as long as there are enough, whatever it costs in balance; then by
// free space. Nodes of which no zone is known count as being together in one.
class ZonePlacement final : public PlacementStrategy {
 public:
    size_t choose(const ChunkKey& chunk, const std::vector<Home>& homes) const override;
};

std::unique_ptr<PlacementStrategy> make_placement_strategy(pb::PlacementStrategy which);  // Never null.
// "load", "ring", "modulo", "zone".
std::optional<pb::PlacementStrategy> placement_strategy_of(std::string_view name);

}  // namespace sandstore

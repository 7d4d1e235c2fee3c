// Where chunks go: of the nodes that are fit for a copy, a strategy chooses (placement_strategy.h). What is known of
// the nodes stands elsewhere (chunk_nodes.h).
//
// Whatever the strategy: nodes that leave get nothing; those that are down, full or have just refused come last, and
// the first replica is up; and there are enough that are up for the acknowledgements that a write waits for. Of
// equally fit nodes, the strategy is offered only those that overload no failure domain, if there are any
// (failure_domains.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "actors/placement/chunk_nodes.h"
#include "actors/placement/failure_domains.h"
#include "actors/placement/placement_strategy.h"
#include "messages/chunk.pb.h"

namespace sandstore {

class Placement {
 public:
    using Random = std::function<uint64_t()>;

    // The census has a row for each set of nodes that is in use (actors/state/chunk_census.h). With more members than
    // this, each chunk is therefore drawn by one of a bounded number of patterns.
    static constexpr size_t kMembersWithoutPatternsMax = 16;
    static constexpr uint64_t kPatterns = 4096;

    explicit Placement(ChunkNodes& nodes) : nodes_(nodes) {}  // Which outlive it.
    void set_strategy(pb::PlacementStrategy which) { strategy_ = make_placement_strategy(which); }

    struct Wish {
        uint32_t copies = 0;
        uint64_t chunk_bytes = 0;        // Counts as load until the nodes report.
        std::vector<std::string> avoid;  // These nodes come last.
        pb::Acknowledge acknowledge = pb::ACKNOWLEDGE_QUORUM;
        uint32_t parity = 0;  // Not 0: the "copies" are the fragments of a stripe with this many parity fragments.
        // A write that asks for a quorum also waits for its other replicas, unless their nodes are known to be bad.
        bool waits_for_all_healthy = false;
    };
    enum class Choice { kMade, kTooFewUp, kNoRoom };
    // For the chunk whose id stands in `place`: fills in replicas, addresses and acknowledgements_needed. Otherwise a
    // sentence: too few nodes are up to acknowledge a write, or too few of them have room.
    Choice choose(const Wish& wish, const Random& random, pb::ChunkPlace* place, std::string* why);

    struct Vacancy {
        ChunkKey chunk;
        uint64_t chunk_bytes = 0;        // As above.
        std::vector<std::string> taken;  // Nodes that have a place for the chunk.
        std::set<std::string> gone;      // Their copies do not count any more: another one may be beside them.
        SpreadRule rule = {};
        Locations neighbors = {};  // Of the other replicas, or of the stripe's other fragments.
    };
    // Another home for a chunk that these nodes have: up and with room. Nothing when there is none.
    std::optional<std::string> choose_another(const Vacancy& vacancy, const Random& random);
    // Returns any node that choose_another() could return for a chunk with these places.
    std::optional<std::string> any_fit(const std::vector<std::string>& taken) const;
    // Returns the crowding of the node that choose_another() would return, without choosing it.
    std::optional<Crowding> least_crowding(const Vacancy& vacancy) const;

    enum class Among { kMembers, kWritable };  // kWritable: members that are up and have free space.
    // Returns why these nodes cannot hold a stripe that survives the loss of `parity` nodes, of a rack and of a zone,
    // as a clause. Returns "" if they can.
    std::string stripe_obstacle(uint32_t data, uint32_t parity, Among among) const;

    // Returns the most data fragments of a stripe with this parity that the writable members take, without `avoid`.
    uint32_t writable_data_max(uint32_t parity, const std::vector<std::string>& avoid) const;

    // Of nodes that hold a chunk those that shall go on doing so, when so many are enough. In the order given.
    std::vector<std::string> choose_kept(const ChunkKey& chunk, const std::vector<std::string>& holders, size_t count,
                                         const Random& random) const;

 private:
    std::vector<Home> homes(const Random& random) const;
    bool is_writable(std::string_view id, const ChunkNodes::Node& node) const;
    // Sets the draws with which `pieces` of the homes that are not out of the choice are chosen. In a large cluster
    // they follow from `pattern`.
    void draw(size_t pieces, uint64_t pattern, std::vector<Home>* homes) const;

    ChunkNodes& nodes_;
    std::unique_ptr<PlacementStrategy> strategy_ = make_placement_strategy(pb::PLACEMENT_LOAD);
};

}  // namespace sandstore

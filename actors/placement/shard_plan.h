// Placement of search shards: which nodes get a new shard, and the next move of an existing one. No state, no I/O.
//
// A shard has ShardPlacement.data_replicas data replicas, as far as its storage tier has data nodes. Whenever their
// number is even it also has a witness, which votes and stores the log but has no segments. A replica never changes its
// kind: it leaves the node, and one of the other kind may come later.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "actors/placement/failure_domains.h"
#include "actors/placement/group_plan.h"

namespace sandstore {

// Of one shard, with the witness.
inline constexpr size_t kShardVotersMax = 7;

// The replicas that a shard should have. Members that are down count; leaving ones do not.
struct ShardTarget {
    size_t data_replicas = 0;
    bool witness = false;
    size_t configured = 0;       // Data replicas, if there were enough nodes,
    std::string_view tier = {};  // in this tier. Refers to the placement. Empty: any.
};
ShardTarget shard_target(const pb::ShardPlacement& placement, const GroupNodes& nodes);

// As group_exposure(), for a shard: only nodes that could take the crowded replica count as better locations.
std::string shard_exposure(const pb::Group& shard, const GroupNodes& nodes);

// Refers to `nodes` and to the shards, which must outlive it.
class ShardPlanner {
 public:
    ShardPlanner(std::span<const pb::Group* const> shards, const GroupNodes& nodes);

    // Chooses the replicas of a new shard among the nodes that are up. Fails with ENOSPC if no node can take one, and
    // with UNAVAILABLE if those that could are down.
    pb::Status place(const std::string& name, const pb::ShardPlacement& placement, pb::Group* shard) const;

    // Replaces, adds or removes replicas so that the shard matches its placement.
    std::optional<GroupMove> repair(const pb::Group& shard) const;
    // For a shard that needs no repair: moves a replica out of a crowded zone or rack, off a node that is over its
    // limit, onto a metadata drive, or to a node that has at least two fewer of the index or of all shards.
    std::optional<GroupMove> improve(const pb::Group& shard) const;

 private:
    struct Load {
        size_t data = 0;
        size_t witnesses = 0;
        std::map<std::string_view, size_t> of_index;  // Data replicas, by the index's UUID.
    };
    class Draft;

    bool has_room(const std::string& node) const;
    size_t load_of_index(const std::string& node, const pb::Group& shard) const;
    std::string best_data_node(const Draft& draft) const;  // Empty: none.
    std::string best_witness(const Draft& draft) const;    // Likewise.
    bool fix_witness(Draft* draft) const;                  // Returns whether it changed anything.
    std::optional<GroupMove> redirect(const pb::Group& shard) const;
    std::optional<GroupMove> add_data(const pb::Group& shard) const;
    std::optional<GroupMove> remove_data(const pb::Group& shard) const;
    std::optional<GroupMove> relocate(const pb::Group& shard, const pb::GroupReplica& replica) const;

    const GroupNodes& nodes_;
    FailureDomains domains_;
    std::map<std::string, Load> loads_;  // Of every node in `nodes_`.
    size_t least_data_ = SIZE_MAX;       // The fewest data replicas on a data node that is up.
    bool has_metadata_drives_ = false;
};

}  // namespace sandstore

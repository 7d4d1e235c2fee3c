// Creates, places and removes the shard tables of an index, in the root group. Every step may be repeated. The tasks
// throw the Router's cluster::Error.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "search/index/index_definition.h"
#include "services/cluster/router.h"

namespace sandstore::search {

inline constexpr uint32_t kShardTablesAtOnce = 16;

pb::ShardPlacement placement_of(const IndexSettings& settings);
bool is_same_placement(const pb::ShardPlacement& a, const pb::ShardPlacement& b);

// Creates the tables of up to kShardTablesAtOnce shards from `first` on, unless they exist.
Task<> make_shard_tables(cluster::Router& router, IndexPointer index, uint32_t first);
Task<> place_shard_tables(cluster::Router& router, IndexPointer index);
Task<> remove_shard_tables(cluster::Router& router, std::vector<std::string> tables);
// Whether the removed shards of the index can no longer accept writes (actors/root/dropped_tables.h).
Task<bool> are_shards_fenced(cluster::Router& router, std::string uuid);

}  // namespace sandstore::search

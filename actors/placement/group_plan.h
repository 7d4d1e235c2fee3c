// Which node should host what: one change at a time, from what is known of groups and nodes. No state, no I/O.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "actors/placement/failure_domains.h"
#include "messages/raft.pb.h"
#include "messages/table.pb.h"

namespace sandstore {

struct GroupNode {
    bool is_member = false;   // Of the cluster.
    bool is_leaving = false;  // But not for long.
    bool is_away = false;     // For longer than it is waited for.
    bool is_up = false;
    std::string zone;       // Empty: not known.
    std::string rack = {};  // Local to the zone. Empty: not known.
    bool is_full = false;   // It had no memory or disk space for another replica a moment ago.
    bool is_master = true;  // This and the rest are its profile (runtime/node_profile.h).
    bool is_data = true;
    bool has_search = true;
    std::string tier = {};
    uint32_t max_shards = 0;         // 0: no limit.
    std::string host = {};           // Empty: the node has a host to itself.
    bool is_metadata_drive = false;  // Preferred among the nodes that spread a group equally well.
    void set_profile(const pb::NodeProfile& profile);
    Location location(std::string_view id) const { return {id, zone, rack, host}; }
    bool is_home() const { return is_member && !is_leaving && !is_away; }
    bool operator==(const GroupNode&) const = default;
};
using GroupNodes = std::map<std::string, GroupNode>;

// Of a range in a cluster without a promise (runtime/tolerance.h).
inline constexpr size_t kGroupReplicasMin = 3;

// What the cluster asks of each range that is no search shard.
struct RangePolicy {
    size_t replicas = kGroupReplicasMin;
    // Of exactly two hosts, the one with a majority of the root group. It gets the majority of each range too, so
    // that the other one may fail. Empty: there is none.
    std::string majority_host = {};
    std::string pool = "data";  // Of the nodes that can hold ranges (runtime/node_pools.h).

    // The replicas that a range grows to on so many nodes. Beyond three that is an odd number: one more would tolerate
    // no further failure, and could give one host half of the votes.
    size_t replicas_on(size_t nodes) const;
    bool operator==(const RangePolicy&) const = default;
};
RangePolicy range_policy(const pb::RaftConfiguration& members);

// The nodes as a table that is no shard sees them: those whose roles do not allow its replicas are leaving. The search
// catalog belongs on masters, and every other table on data nodes.
GroupNodes nodes_for_tables(GroupNodes nodes);
GroupNodes nodes_for_catalog(GroupNodes nodes);

// Chooses the replicas of a new table among the data nodes that are up (the search catalog: the masters), given the
// groups of all other tables. A minority may be among `absent`, which are down, if the table would otherwise lack
// replicas or depend on one failure domain when they return. Fails with ENOSPC if the cluster has no data node, and
// with UNAVAILABLE if none is available.
pb::Status place_table(const std::string& name, std::span<const pb::Group* const> others, const GroupNodes& nodes,
                       pb::Group* group, const RangePolicy& policy = {}, const std::set<std::string>& absent = {});

// Its replicas are on their way to other nodes, or it has yet to begin.
bool is_moving(const pb::Group& group);

// Before its move, and after it. The same twice, of one that stays.
std::vector<std::set<std::string>> voters_of(const pb::Group& group);

// One of its replicas goes for no fault of its node: it differs from the others (services/objects/anti_entropy.h). It
// must be gone before another one comes, which may be on the same node.
bool is_shedding(const pb::Group& group, const GroupNodes& nodes);

// Under which founding a group goes on that was recovered (Group.recovered_at).
std::string founding_of_recovered(const pb::Group& group);

// Whether the replica with this status has data of the group's present life. A replica on an emptied disk has none.
bool holds_data_of(const pb::Group& group, const pb::RaftStatus& status);

// Of a group without a majority: the replica that goes on alone, from what those that answer say. Empty: `why` not.
// A shard's replica that is being rebuilt has the whole log but not the documents, so `with_segments` come first.
std::string choose_survivor(const pb::Group& group, const std::map<std::string, pb::RaftStatus>& answers,
                            pb::Status* why, const std::set<std::string>& with_segments = {});

// Returns "" if the group's voters are spread over zones and racks as well as the members allow, and otherwise a clause
// such as "2 of its 3 replicas are in zone a". Members that are down count as possible locations, leaving ones do not.
// A move in progress counts when it is complete.
std::string group_exposure(const pb::Group& group, const GroupNodes& nodes);

// The same for the root group. The clause ends with the operator's remedy: "2 of its 3 voters are in zone a; promote
// node-5 and demote node-1". Where the leader spreads the votes (vote_plan.h), it says what that waits for.
std::string voters_exposure(const std::vector<std::string>& voters, const GroupNodes& nodes,
                            const pb::RaftConfiguration& configuration = {});

// The next change: a successor for a replica whose node is no home any more, another one where there are too few, a
// move out of a zone or rack that holds a group's majority (failure_domains.h), a move onto a metadata drive, or,
// when all is well, a step towards even shares. `why` is a sentence for the log. Nothing: all is as it should be, or
// there is no node to do better with.
struct GroupMove {
    pb::ChangeGroup change;
    std::string why;
};
// Search shards follow their own placement (shard_plan.h).
// Groups in `blocked`, and those whose majority is down, cannot move. They are left alone and delay no others.
std::optional<GroupMove> plan_group_move(const std::vector<pb::Group>& groups, const GroupNodes& nodes,
                                         const std::set<uint32_t>& blocked = {}, const RangePolicy& policy = {});

// One after the other, each planned as if those before it were done, as what is on its way already. At most so many.
std::vector<GroupMove> plan_group_moves(std::vector<pb::Group> groups, const GroupNodes& nodes, size_t moves_max,
                                        const RangePolicy& policy = {});

}  // namespace sandstore

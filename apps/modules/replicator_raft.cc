// REPLICATOR=raft: consensus. A node that is the only one may do without (--replicator=noop).
#include <gflags/gflags.h>

#include "actors/groups/group_actors.h"
#include "actors/placement/placement_strategy.h"
#include "actors/raft/election_timing.h"
#include "actors/raft/noop_replicator.h"
#include "actors/raft/raft_node.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/common/modules.h"
#include "apps/node/offline_directory.h"
#include "apps/terminal/units.h"
#include "runtime/event_runtime.h"

DEFINE_string(replicator, "raft", "replication mode: raft, or noop for a single node without replication");
DEFINE_bool(join, false, "start as a new node of an existing cluster and wait to be added");
DEFINE_string(rejoin, "auto",
              "how a voter that lost its disk rejoins (as a learner until it has caught up); auto: automatically; ask: "
              "after `sandstore cluster rejoin`");
DEFINE_string(
    election_timeout, std::to_string(sandstore::kElectionTimeoutDefaultMs),
    "election timeout in milliseconds; a follower starts an election after this long without a heartbeat, plus a "
    "short random delay");
DEFINE_string(heartbeat_interval, std::to_string(sandstore::kHeartbeatIntervalDefaultMs),
              "interval between the leader's heartbeats, in milliseconds");
DEFINE_uint32(election_priority, 50,
              "election priority, 0 to 100; the eligible node with the highest value leads; 0: avoid leading");
DEFINE_bool(lease_reads, false,
            "serve reads under a leader lease, without a quorum round trip; clock rates must agree within 10%");
DEFINE_uint32(
    voters, 5,
    "number of voters in the root Raft group (3, 5 or 7); further nodes become non-voting data nodes (hosts)");
DEFINE_uint32(copies, 3,
              "default replication factor of file data; a write completes when a majority of the replicas have it");

DEFINE_string(placement, "load",
              "replica placement policy: load, ring, modulo, or zone (spread over zones, then racks)");

namespace sandstore {

namespace {

const FlagRule kReplicatorRule("replicator", one_of({"raft", "noop"}));
const FlagRule kRejoinRule("rejoin", one_of({"auto", "ask"}));
const FlagRule kElectionRule("election_timeout", milliseconds_between(50, 60'000));
const FlagRule kHeartbeatRule("heartbeat_interval", milliseconds_between(5, 10'000));
const FlagRule kPriorityRule("election_priority", number_between(0, 100));
const FlagRule kVotersRule("voters", one_of({"3", "5", "7"}));
const FlagRule kCopiesRule("copies", number_between(1, 7));
const FlagRule kPlacementRule("placement", one_of({"load", "ring", "modulo", "zone"}));

void read_flags(NodeOptions* options) {
    options->single_node = FLAGS_replicator == "noop";
    options->join = FLAGS_join;
    options->ask_to_rejoin = FLAGS_rejoin == "ask";
    options->election_timeout_ms = parse_duration_ms(FLAGS_election_timeout).value();
    options->election_timeout_max_ms = longest_election_timeout_ms(options->election_timeout_ms);
    options->heartbeat_interval_ms = parse_duration_ms(FLAGS_heartbeat_interval).value();
    options->election_priority = FLAGS_election_priority;
    options->lease_reads = FLAGS_lease_reads;
    options->voters = FLAGS_voters;
    options->copies = options->single_node ? 1 : FLAGS_copies;
    options->placement = placement_strategy_of(FLAGS_placement).value();
}

void add_to_node(EventRuntime& runtime, const NodeOptions& options) {
    const auto make = [single_node = options.single_node]() -> std::unique_ptr<Actor> {
        if (single_node) return std::make_unique<NoOpReplicator>();
        return std::make_unique<RaftNode>();
    };
    runtime.dispatcher().add_actor({{pb::ACTOR_RAFT}, make});
    runtime.own_port({pb::PORT_GROUPS}, std::make_unique<GroupActors>(runtime.dispatcher(), make, look_at_raft));
}

}  // namespace

std::string OfflineDirectory::read_log(OfflineLog* log) {
    return read_raft_log(log);
}

const Module& replicator_module() {
    static const Module kModule = {
        .option = "REPLICATOR",
        .value = "raft",
        .node_flags = {"replicator", "join", "rejoin", "election_timeout", "heartbeat_interval", "election_priority",
                       "lease_reads", "voters", "copies", "placement"},
        .read_flags = read_flags,
        .add_to_node = add_to_node,
        .cluster_commands = {{"recover", cluster_recover,
                              "restart from one stopped node after permanent loss of quorum",
                              "recover --data-dir=DIR"}},
        .replayable = {{"RaftNode", pb::ACTOR_RAFT, [] { return std::make_unique<RaftNode>(); }},
                       {"NoOpReplicator", pb::ACTOR_RAFT, [] { return std::make_unique<NoOpReplicator>(); }}},
    };
    return kModule;
}

}  // namespace sandstore

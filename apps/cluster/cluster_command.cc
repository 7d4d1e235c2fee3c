// sandstore cluster: who belongs to a cluster, and who leads it.
#include <cstdio>
#include <string_view>
#include <vector>

#include "apps/cluster/cluster_tools.h"
#include "apps/common/commands.h"
#include "apps/common/modules.h"
#include "apps/common/subcommands.h"
#include "runtime/flags.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr Command kCommands[] = {
    {"members", cluster_members, "show voters, learners and their replication progress", "members"},
    {"add", cluster_add, "add a node: first as a learner, then as a voter", "add NODE [ADDRESS]"},
    {"remove", cluster_remove, "remove a node; a leader transfers leadership first", "remove NODE"},
    {"scale-down", cluster_scale_down, "drain and remove the highest-numbered nodes", "scale-down NAME=REPLICAS..."},
    {"shrink", cluster_shrink, "accept the cluster's smaller size and lower redundancy", "shrink"},
    {"tolerate", cluster_tolerate, "show or set how many drives may fail at once", "tolerate [1|2|3]"},
    {"replace", cluster_replace, "replace a node in one membership change", "replace OLD NEW [ADDRESS]"},
    {"promote", cluster_promote, "promote a learner to voter once it has caught up", "promote NODE"},
    {"demote", cluster_demote, "demote a voter to learner", "demote NODE"},
    {"drain", cluster_drain, "move all chunks off a node, which remains a member", "drain NODE"},
    {"rebalance", cluster_rebalance, "move chunks from fuller to emptier nodes", "rebalance"},
    {"recode", cluster_recode, "give erasure-coded data its current scheme", "recode [start | status | cancel]"},
    {"groups", cluster_groups, "show the Raft groups with their members and leaders", "groups"},
    {"mounts", cluster_mounts, "list the mounts with their locks and delegations", "mounts"},
    {"evict", cluster_evict, "release the locks and delegations of a mount", "evict ID"},
    {"recover-tables", cluster_recover_tables, "recover tables that have permanently lost their quorum",
     "recover-tables [TABLE...]"},
    {"rejoin", cluster_rejoin, "readmit a voter that lost its disk", "rejoin NODE"},
    {"transfer", cluster_transfer, "transfer leadership", "transfer [NODE]"},
    {"snapshot", cluster_snapshot, "take a Raft snapshot on a node now", "snapshot [NODE]"},
    {"allow-deletions", cluster_allow_deletions, "approve a mass deletion of chunks that a node has paused",
     "allow-deletions NODE"},
    {"dismiss", cluster_dismiss, "end the health warning about an interrupted command", "dismiss ID"},
    {"raise-features", cluster_raise_features, "finish an upgrade by enabling the new version's features",
     "raise-features"},
};

// Those of this build: its modules' first.
std::vector<Command> commands() {
    std::vector<Command> all;
    for (const Module* module : modules()) {
        all.insert(all.end(), module->cluster_commands.begin(), module->cluster_commands.end());
    }
    all.insert(all.end(), std::begin(kCommands), std::end(kCommands));
    return all;
}

}  // namespace

int cluster_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {"cluster", "manage cluster membership and leadership.", "[flags] ...",
                                       "All commands except init and recover connect to any node; see --servers "
                                       "(SANDSTORE_SERVERS, SANDSTORE_ADDR) and\n"
                                       "--timeout. Run `sandstore cluster COMMAND --help` for details."};
    return run_subcommand(kFamily, commands(), argc, argv);
}

}  // namespace sandstore

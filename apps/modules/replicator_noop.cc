// REPLICATOR=noop: one node alone. What is durable in its log is committed.
#include <gflags/gflags.h>

#include "actors/groups/group_actors.h"
#include "actors/raft/noop_replicator.h"
#include "apps/common/modules.h"
#include "apps/node/offline_directory.h"
#include "runtime/event_runtime.h"

DEFINE_string(replicator, "noop",
              "replication mode; this build supports only noop (a single node without replication)");

namespace sandstore {

namespace {

const FlagRule kReplicatorRule("replicator", one_of({"noop"}));

void read_flags(NodeOptions* options) {
    options->single_node = true;
    options->copies = 1;
}

void add_to_node(EventRuntime& runtime, const NodeOptions&) {
    const auto make = [] { return std::make_unique<NoOpReplicator>(); };
    runtime.dispatcher().add_actor({{pb::ACTOR_RAFT}, make});
    runtime.own_port({pb::PORT_GROUPS}, std::make_unique<GroupActors>(runtime.dispatcher(), make));
}

}  // namespace

std::string OfflineDirectory::read_log(OfflineLog*) {
    return "reading the log needs REPLICATOR=raft; this build has noop";
}

const Module& replicator_module() {
    static const Module kModule = {
        .option = "REPLICATOR",
        .value = "noop",
        .node_flags = {"replicator"},
        .read_flags = read_flags,
        .add_to_node = add_to_node,
        .replayable = {{"NoOpReplicator", pb::ACTOR_RAFT, [] { return std::make_unique<NoOpReplicator>(); }}},
    };
    return kModule;
}

}  // namespace sandstore

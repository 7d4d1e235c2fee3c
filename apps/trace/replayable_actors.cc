#include "apps/trace/replayable_actors.h"

#include "actors/chunk/chunk_service.h"
#include "actors/chunk/repairer.h"
#include "actors/cluster/bootstrap.h"
#include "actors/frontend/file_service.h"
#include "actors/frontend/resource_monitor.h"
#include "actors/groups/balancer.h"
#include "actors/groups/group_host.h"
#include "actors/log/group_logs.h"
#include "actors/log/log_store.h"
#include "actors/log/snapshot_store.h"
#include "actors/peers/peer_monitor.h"
#include "actors/placement/mover.h"
#include "actors/root/file_state_machine.h"
#include "actors/status/status_service.h"
#include "actors/stripe/coder.h"
#include "actors/stripe/stripe_service.h"
#include "client/client_actor.h"

namespace sandstore {

namespace {

template <typename SomeActor>
std::unique_ptr<Actor> make() {
    return std::make_unique<SomeActor>();
}

}  // namespace

const std::map<std::string, ReplayableActor>& replayable_actors() {
    static const std::map<std::string, ReplayableActor> kActors = [] {
        std::vector<ReplayableActor> all = {
            {"Balancer", pb::ACTOR_BALANCER, make<Balancer>},
            {"Bootstrap", pb::ACTOR_BOOTSTRAP, make<Bootstrap>},
            {"ChunkService", pb::ACTOR_CHUNKS, make<ChunkService>},
            {"ClientActor", pb::ACTOR_CLIENT, make<ClientActor>},
            {"Coder", pb::ACTOR_CODER, make<Coder>},
            {"FileService", pb::ACTOR_FILES, make<FileService>},
            {"GroupHost", pb::ACTOR_GROUPS, make<GroupHost>},
            {"GroupLogs", pb::ACTOR_GROUP_LOGS, make<GroupLogs>},
            {"LogStore", pb::ACTOR_LOG, make<LogStore>},
            {"Mover", pb::ACTOR_MOVER, make<Mover>},
            {"PeerMonitor", pb::ACTOR_PEERS, make<PeerMonitor>},
            {"Repairer", pb::ACTOR_REPAIRER, make<Repairer>},
            {"ResourceMonitor", pb::ACTOR_RESOURCES, make<ResourceMonitor>},
            {"SnapshotStore", pb::ACTOR_SNAPSHOTS, make<SnapshotStore>},
            {"StateMachine", pb::ACTOR_STATE_MACHINE, make_file_state_machine},
            {"StatusService", pb::ACTOR_STATUS, make<StatusService>},
            {"StripeService", pb::ACTOR_STRIPES, make<StripeService>},
        };
        for (const Module* module : modules()) {
            all.insert(all.end(), module->replayable.begin(), module->replayable.end());
        }
        std::map<std::string, ReplayableActor> by_name;
        for (ReplayableActor& actor : all) by_name.emplace(actor.name, std::move(actor));
        return by_name;
    }();
    return kActors;
}

}  // namespace sandstore

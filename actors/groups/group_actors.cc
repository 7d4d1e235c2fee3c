#include "actors/groups/group_actors.h"

#include <utility>
#include <vector>

#include "actors/frontend/file_service.h"
#include "actors/log/snapshot_store.h"
#include "actors/range/table_state.h"
#include "messages/envelope.pb.h"

namespace sandstore {

GroupActors::GroupActors(Dispatcher& dispatcher, Make make_replicator, LookAt look_at)
    : dispatcher_(dispatcher),
      make_replicator_(std::move(make_replicator)),
      look_at_(std::move(look_at)),
      metrics_(dispatcher.metrics()) {
    if (look_at_) dispatcher.metrics().before_render([this] { look_at_groups(); });
}

void GroupActors::handle(Message message) {
    const pb::HostGroup& host = message->host_group();
    const uint32_t group = host.group();
    if (host.end()) {
        groups_.erase(group);
        for (const pb::ActorKind kind :
             {pb::ACTOR_FILES, pb::ACTOR_RAFT, pb::ACTOR_STATE_MACHINE, pb::ACTOR_SNAPSHOTS}) {
            dispatcher_.end_actor({kind, group});
        }
        return;
    }
    groups_.insert(group);
    dispatcher_.add_actor({{pb::ACTOR_SNAPSHOTS, group}, [] { return std::make_unique<SnapshotStore>(); }});
    dispatcher_.add_actor({{pb::ACTOR_STATE_MACHINE, group}, make_table_state_machine});
    dispatcher_.add_actor({{pb::ACTOR_RAFT, group}, make_replicator_});
    dispatcher_.add_actor({{pb::ACTOR_FILES, group}, [] { return std::make_unique<FileService>(); }});
}

void GroupActors::look_at_groups() {
    std::vector<GroupMetrics::Look> replicas;
    for (const uint32_t group : groups_) {
        if (const auto look = look_at_(group, dispatcher_.actor({pb::ACTOR_RAFT, group}))) replicas.push_back(*look);
    }
    metrics_.set(replicas);
}

}  // namespace sandstore

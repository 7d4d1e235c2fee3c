// GroupHost: the feature level of each table group follows the committed level of the root group.
//
// A table group never raises its own level: a cluster that was upgraded but not raised must stay open to the previous
// release. The leader's host raises it, and sends nothing to a group that has the level, so idle groups keep sleeping.
#include <algorithm>
#include <utility>

#include "actors/groups/group_host.h"
#include "actors/raft/feature_level.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {
constexpr size_t kRaisesPerBeat = 32;
constexpr uint64_t kRaisePauseMinUs = 50'000;
constexpr uint64_t kRaisePauseMaxUs = 60'000'000;
}  // namespace

void GroupHost::note_level(const Message& message) {
    const uint32_t group = message->from_instance();
    const pb::ConfigurationChanged& changed = message->configuration_changed();
    const uint32_t level = feature_level_of(changed.configuration().feature_level());
    if (group != 0) {
        if (!running_.contains(group)) return;
        levels_[group] = level;
        return check_level(group);
    }
    if (!changed.committed() || level <= cluster_level_) return;
    cluster_level_ = level;
    for (const uint32_t led : led_) check_level(led);
}

// Called when the group's level or leader, or the cluster's level, has changed.
void GroupHost::check_level(uint32_t group) {
    const auto level = levels_.find(group);
    if (led_.contains(group) && level != levels_.end() && level->second < cluster_level_) {
        raises_[group] = Raise();
    } else {
        raises_.erase(group);
    }
}

// Success arrives as ConfigurationChanged. Until then the request is repeated with exponential backoff: a leader
// refuses it while it is new, while members change, and while its disk is full.
void GroupHost::raise_levels(Context& context) {
    size_t sent = 0;
    for (auto& [group, raise] : raises_) {
        if (raise.due_us > context.now_us()) continue;
        raise.pause_us = std::clamp(2 * raise.pause_us, kRaisePauseMinUs, kRaisePauseMaxUs);
        raise.due_us = context.now_us() + raise.pause_us;
        pb::ChangeMembership change;
        change.set_raise_feature_level(cluster_level_);
        context.send({pb::ACTOR_RAFT, group}, message_of(std::move(change)));
        if (++sent == kRaisesPerBeat) return;
    }
}

}  // namespace sandstore

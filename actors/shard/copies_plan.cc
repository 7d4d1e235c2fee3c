#include "actors/shard/copies_plan.h"

#include <algorithm>

#include "runtime/standby.h"

namespace sandstore {

std::optional<pb::ShardCopies> plan_copies(const pb::ShardCopies& now, const pb::Group& group, const OwnCopy& own) {
    const auto is_retired = [&](const pb::GroupReplica& replica) {
        return replica.phase() == pb::GroupReplica::GOES && group.epoch() == now.epoch();
    };
    const pb::GroupReplica* self = copy_on(group, own.node);
    if (self == nullptr || is_retired(*self)) return std::nullopt;
    if (group.epoch() < now.epoch() || own.durable < now.dropped()) return std::nullopt;
    pb::ShardCopies next;
    uint64_t dropped = std::min(own.durable, now.dropped() + kBatchesDroppedAtOnce);
    for (const pb::GroupReplica& replica : replicas_and_standby(group)) {
        if (replica.witness() || is_retired(replica)) continue;
        const auto known = std::ranges::find(now.copies(), replica.node(), &pb::ShardCopies::Copy::node);
        uint64_t durable = known == now.copies().end() ? 0 : known->durable();
        if (replica.node() == own.node) durable = own.durable;
        const bool is_awaited =
            !own.is_forced && durable >= own.awaited_from && (own.awaits_standby || !is_standby_phase(replica.phase()));
        if (is_awaited) dropped = std::min(dropped, std::max(durable, own.overdue));
        if (is_standby_phase(self->phase())) dropped = std::min(dropped, durable);
        if (durable == 0) continue;
        pb::ShardCopies::Copy* copy = next.add_copies();
        copy->set_node(replica.node());
        copy->set_durable(durable);
    }
    next.set_dropped(std::max(dropped, now.dropped()));
    next.set_epoch(own.is_taking_over ? group.epoch() : now.epoch());
    // Replicas with different records of the group would otherwise rewrite each other's lists for ever.
    const auto listed = std::ranges::find(now.copies(), own.node, &pb::ShardCopies::Copy::node);
    const bool is_listed = (listed == now.copies().end() ? 0 : listed->durable()) == own.durable;
    if (is_listed && next.dropped() == now.dropped() && next.epoch() == now.epoch()) return std::nullopt;
    return next;
}

bool has_dropped_batches(const pb::ShardCopies& now, const std::string& node) {
    const auto listed = std::ranges::find(now.copies(), node, &pb::ShardCopies::Copy::node);
    return (listed == now.copies().end() ? 0 : listed->durable()) >= now.dropped();
}

}  // namespace sandstore

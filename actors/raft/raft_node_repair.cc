// RaftNode: a replica whose state on disk is damaged. Its log, term and vote are intact, so it goes on voting and
// accepting entries. It hands leadership to an undamaged replica, stops applying, and asks in its heartbeat replies for
// a snapshot that is at least as new as its state. Without another replica it serves what it can read,
// and refuses the writes that reach the damage (withheld_results.h).
#include <algorithm>

#include "actors/raft/raft_node.h"
#include "messages/pages.pb.h"

namespace sandstore {

void RaftNode::on_state_damaged(const pb::StateDamaged& damaged, Context& context) {
    if (core_ == nullptr || !damage_.empty()) return;
    // The report may be about a database that has been replaced since.
    const uint64_t in_use = applier_.paused() ? restoring_.checkpoint().database() : resources_.state_size().database();
    const uint64_t saved = snapshots_.empty() ? 0 : snapshots_.front().checkpoint().database();
    if (damaged.database() != in_use && damaged.database() != saved) return;
    damage_ = damaged.why();
    metrics_->snapshots_damaged.add();
    context.error(
        core_->voters().size() > 1
            ? "Replicated state is damaged on disk; rebuilding it from another replica"
            : "Replicated state is damaged on disk and has no other replica; requests for the damaged part fail",
        {{"group", context.self().instance}, {"why", damage_}});
    update_repair(context);
    carry_out(context);
}

uint64_t RaftNode::repair_index() const {
    return damage_.empty() ? 0 : std::max({applier_.sent_index(), snapshot_index(), uint64_t{1}});
}

void RaftNode::update_repair(Context& context) {
    if (core_->repair_index() != repair_index()) core_->on_state_damage(input(context), repair_index());
}

// An entry of an earlier term may have been acknowledged before a restart.
bool RaftNode::may_refuse_next_entry() const {
    return is_paged() && core_->is_leader() && core_->voters().size() == 1 &&
           core_->terms().term_at(applier_.sent_index() + 1) == core_->term() &&
           std::ranges::all_of(core_->peers(), [](const auto& peer) { return peer.second.match() == 0; });
}

uint64_t RaftNode::repair_index_of(const std::string& peer) const {
    const auto found = core_->peers().find(peer);
    return found == core_->peers().end() ? 0 : found->second.health.repair_index;
}

}  // namespace sandstore

// GroupHost: a group that lost its majority for good, and was recovered.
//
// By an entry of the first group's log one of its nodes goes on alone with what it has (RecoverGroup). A new life of
// the group begins there: under another founding and in terms far from all before (raft_recover.cc). Every other
// replica is of the life that is over, whatever it holds, and must never serve or vote again, also when the lost nodes
// come back together and would be a majority:
//
//   - whoever hears of that entry ends the replica at once, and removes it when the first group's leader has confirmed
//     it;
//   - a node that comes back asks that leader before it starts what it had. Without one nothing is known to be over,
//     and after a while it starts, as all nodes do then;
//   - until a node has heard, nobody of the new life listens to its replica, nor the other way round: RaftCore tells
//     them apart by their terms;
//   - a node that is given the group again, before it has removed what it had, sees by its mark that this is of before.
#include <algorithm>

#include "actors/groups/group_host.h"
#include "actors/placement/group_plan.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

// What the mark of a wanted group stands for began before the group did, or before its present life, and is not what
// that one goes on with. (A group that was lost with the first group's log may have had the same number.)
bool GroupHost::is_of_before(const pb::Group& group) const {
    const auto mark = marks_.find(group.id());
    if (mark == marks_.end() || mark->second == 0 || planted("old-life-kept")) return false;
    const uint64_t began = std::max(group.created(), group.recovered_at());
    return mark->second < began && mark->second != own_replica(group)->since();
}

void GroupHost::end_former_life(const pb::Group& group, Context& context) {
    const auto life = running_.find(group.id());
    if (life == running_.end() || group.recovered_at() <= life->second) return;
    context.warn("Group was recovered after losing its majority; this node's replica predates the recovery",
                 {{"group", group.id()}, {"goes_on_here", is_survivor(group)}});
    end(group.id(), context);
}

bool GroupHost::may_go_on(Context& context) {
    if (!was_confirmed_ && old_word_ == 0) old_word_ = context.arm_timer(kOldWordUs, kOldWordTimer);
    return was_confirmed_ && !awaits_operator_;
}

// Only this node had it at that entry; others came later.
bool GroupHost::is_survivor(const pb::Group& group) const {
    const pb::GroupReplica* own = own_replica(group);
    return own != nullptr && own->since() < group.recovered_at();
}

// After a restart it is the same again: once that is in the group's log, nothing begins anew. When others have the
// group too, it is theirs as well: an empty directory waits for their leader, and an older one does not go on alone.
void GroupHost::fill_life(const pb::Group& group, pb::StartRaft* raft) const {
    const auto settled = std::ranges::count(group.replicas(), pb::GroupReplica::STAYS, &pb::GroupReplica::phase);
    raft->set_recover_founding(founding_of_recovered(group));
    raft->clear_bootstrap_voters();
    raft->clear_bootstrap_storages();
    raft->clear_founding();
    raft->set_join(!is_survivor(group) || settled > 1);
}

}  // namespace sandstore

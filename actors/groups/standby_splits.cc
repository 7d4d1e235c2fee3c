#include "actors/groups/standby_splits.h"

#include <algorithm>
#include <utility>

namespace sandstore {

namespace {

// The last entry that the group's standby copy is known to have. 0: none.
uint64_t index_on_standby(const pb::Group& group, const pb::RaftStatus& status) {
    const auto peer = std::ranges::find(status.peers(), group.standby().node(), &pb::RaftPeerStatus::node_id);
    return peer == status.peers().end() || peer->owed_index() != 0 ? 0 : peer->match_index();
}

}  // namespace

bool StandbySplits::may_begin(const pb::Group& group, const pb::RaftStatus& status) {
    if (!group.has_standby()) return true;
    uint64_t& committed = committed_.try_emplace(group.id(), status.commit_index()).first->second;
    if (index_on_standby(group, status) < std::exchange(committed, status.commit_index())) return false;
    committed_.erase(group.id());
    return true;
}

bool StandbySplits::may_end(const pb::Group& child, const pb::RaftStatus& status, uint64_t now_us) {
    if (!child.has_standby()) return true;
    const uint64_t since_us = waiting_since_us_.try_emplace(child.id(), now_us).first->second;
    if (index_on_standby(child, status) == 0 && now_us - since_us < kWaitMaxUs) return false;
    waiting_since_us_.erase(child.id());
    return true;
}

void StandbySplits::forget(uint32_t group) {
    committed_.erase(group);
    waiting_since_us_.erase(group);
}

}  // namespace sandstore

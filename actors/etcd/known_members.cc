#include "actors/etcd/known_members.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "actors/cluster/member_record.h"
#include "runtime/members.h"

namespace sandstore {

void KnownMembers::on_cache(const pb::ClusterView& cached) {
    trusted_ = cached;
    trusted_.set_from_cache(false);
    for (const pb::Member& member : cached.members()) needed_.insert(member.id());
}

void KnownMembers::on_configuration(const pb::ConfigurationChanged& change) {
    std::set<std::string> members = members_of(change.configuration());
    // A removal that is not committed can be undone.
    if (change.committed() && !members.empty()) needed_.clear();
    needed_.merge(members);
}

bool KnownMembers::is_needed(const std::string& id) const {
    return needed_.contains(id);
}

bool KnownMembers::contradicts(const pb::ClusterView& listed) const {
    const std::string& id = listed.cluster_id();
    if (id.empty() || id == cluster_id_ || id == trusted_.cluster_id()) return false;
    return std::ranges::any_of(listed.members(), [&](const pb::Member& member) {
        const auto known = std::ranges::find(trusted_.members(), member.id(), &pb::Member::id);
        return known != trusted_.members().end() && is_needed(member.id()) && known->address() != member.address();
    });
}

// Returns the IDs that it added, for the log.
std::string KnownMembers::add_missing(pb::ClusterView* view) const {
    std::vector<pb::Member> members(view->members().begin(), view->members().end());
    std::vector<std::string> added;
    for (const pb::Member& known : trusted_.members()) {
        if (!is_needed(known.id()) || std::ranges::count(view->members(), known.id(), &pb::Member::id) > 0) continue;
        members.push_back(known);
        added.push_back(known.id());
    }
    if (members.size() > kMembersMax) {
        std::ranges::stable_partition(members, [&](const pb::Member& member) { return is_needed(member.id()); });
        members.resize(kMembersMax);
    }
    std::ranges::sort(members, {}, &pb::Member::id);
    view->mutable_members()->Assign(members.begin(), members.end());
    return id_list(added);
}

pb::ClusterView KnownMembers::reconcile(pb::ClusterView listed, Context& context) {
    const bool was_foreign = std::exchange(is_foreign_, contradicts(listed));
    const std::string missing = add_missing(&listed);
    if (!is_foreign_) {
        if (!missing.empty() && missing != missing_warned_) {
            context.warn("etcd has no record of these members; their last known addresses stay in use",
                         {{"members", missing}, {"prefix", kNodesPrefix}});
        }
        missing_warned_ = missing;
        tries_foreign_ = false;
        trusted_ = listed;
        return listed;
    }
    if (!was_foreign) {
        context.warn(
            "The cluster record in etcd names a different cluster, with other addresses; they are tried only while "
            "there is no leader. Correct the records or --etcd-endpoints",
            {{"record", listed.cluster_id()}});
    }
    if (!was_foreign || has_leader_) leaderless_since_us_ = context.now_us();
    if (context.now_us() - leaderless_since_us_ >= kLeaderlessUs) {
        leaderless_since_us_ = context.now_us();
        tries_foreign_ = !tries_foreign_;
    }
    return tries_foreign_ ? listed : trusted_;
}

}  // namespace sandstore

#include "actors/groups/standby_plan.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "actors/groups/groups_report.h"
#include "actors/groups/replica_watch.h"
#include "actors/groups/table_label.h"
#include "actors/table/search_tables.h"
#include "runtime/members.h"
#include "runtime/node_profile.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

GroupMove move_of_copy(const pb::Group& group, const std::string& node, pb::GroupReplica::Phase phase,
                       std::string why) {
    GroupMove move;
    move.change.set_id(group.id());
    move.change.set_epoch(group.epoch());
    *move.change.mutable_replicas() = group.replicas();
    pb::GroupReplica* copy = is_standby_phase(phase) ? move.change.mutable_standby() : move.change.add_replicas();
    copy->set_node(node);
    copy->set_phase(phase);
    move.why = std::move(why);
    return move;
}

// The standby's own account of its copies that are not in order, by group.
std::map<uint32_t, std::string_view> reported_troubles(const pb::ReplicasHere& here) {
    std::map<uint32_t, std::string_view> troubles;
    for (const pb::ReplicasHere::Set& set : here.unsound()) {
        const bool is_damaged = set.condition() == pb::REPLICA_DAMAGED;
        for (const uint32_t id : set.groups()) troubles[id] = is_damaged ? "its copy is damaged" : "it is being copied";
    }
    for (const uint32_t id : here.incomplete()) troubles[id] = "its documents are being copied";
    return troubles;
}

}  // namespace

bool is_standby_changing(const pb::Group& group) {
    return group.has_standby() && group.standby().phase() != pb::GroupReplica::STANDBY;
}

void StandbyProgress::note(uint32_t group, const pb::ReplicaState& state) {
    with_log.erase(group);
    if (state.standby_has_all()) with_log.insert(group);
}

void StandbyProgress::note(const pb::ShardCopyState& state) {
    with_segments.erase(state.group());
    if (state.complete()) with_segments.insert(state.group());
}

void StandbyProgress::forget(uint32_t group) {
    with_log.erase(group);
    with_segments.erase(group);
}

StandbyPlan::StandbyPlan(const pb::RaftConfiguration& root, const std::set<std::string>& up)
    : root_(root), up_(up), members_(members_of(root)), standby_(standby_with_copies(root)) {}

bool StandbyPlan::roles_allow(const std::string& node, const pb::Group& group) const {
    const pb::NodeProfile& profile = profile_of(root_, node);
    if (group.has_shard()) return !profile.no_data() && !profile.no_search();
    return is_search_table(group.name()) ? !profile.no_master() : !profile.no_data();
}

bool StandbyPlan::has_former_standby(const pb::Group& group) const {
    return group.has_standby() && group.standby().node() != root_.standby();
}

// --- Moves -----------------------------------------------------------------------------------------------------------

std::optional<GroupMove> StandbyPlan::next_move(const Groups& groups, const std::set<uint32_t>& blocked) const {
    std::set<uint32_t> busy = blocked;
    for (const auto& [id, group] : groups) {
        if (group.begins()) busy.insert({id, group.parent()});
        if (group.joins() != 0) busy.insert({id, group.joins()});
    }
    for (const auto& [id, group] : groups) {
        if (busy.contains(id)) continue;
        if (std::optional<GroupMove> move = move_for(group)) return move;
    }
    return std::nullopt;
}

std::optional<GroupMove> StandbyPlan::move_for(const pb::Group& group) const {
    const bool is_wanted = !standby_.empty() && roles_allow(standby_, group);
    if (group.has_standby()) {
        const bool stays = is_wanted && group.standby().node() == standby_;
        return stays ? std::nullopt : move_for_former_standby(group);
    }
    if (!is_wanted || !up_.contains(standby_) || group.gone_at_us() != 0 || copy_on(group, standby_) != nullptr) {
        return std::nullopt;
    }
    return move_of_copy(group, standby_, pb::GroupReplica::STANDBY_COMES,
                        str_cat("the standby ", standby_, " gets a copy"));
}

std::optional<GroupMove> StandbyPlan::move_for_former_standby(const pb::Group& group) const {
    // After a forced recovery the copy is all that is left, and only `cluster recover-tables` may decide about it.
    const auto may_run = [this](const pb::GroupReplica& replica) {
        return members_.contains(replica.node()) || up_.contains(replica.node());
    };
    if (std::ranges::none_of(group.replicas(), may_run)) return std::nullopt;
    const std::string& node = group.standby().node();
    const bool stays = members_.contains(node) && std::ranges::count(root_.leaving(), node) == 0;
    if (stays && has_former_standby(group) && roles_allow(node, group)) {
        return move_of_copy(group, node, pb::GroupReplica::COMES, str_cat(node, " no longer stands by"));
    }
    if (group.standby().phase() == pb::GroupReplica::STANDBY_GOES) return std::nullopt;
    return move_of_copy(group, node, pb::GroupReplica::STANDBY_GOES, str_cat(node, " gives up its standby copy"));
}

// --- Status ----------------------------------------------------------------------------------------------------------

pb::GroupsReport::Finding StandbyPlan::incomplete_copies(const Groups& groups, const StandbyProgress& progress,
                                                         const pb::GroupsCensus& census) const {
    pb::GroupsReport::Finding finding;
    if (standby_.empty()) return finding;
    const auto line = std::ranges::find(census.nodes(), standby_, &pb::GroupsCensus::Node::node_id);
    const pb::ReplicasHere* here = line == census.nodes().end() ? nullptr : &line->replicas();
    std::map<uint32_t, std::string_view> troubles;
    if (here != nullptr) troubles = reported_troubles(*here);
    const auto lack_of = [&](const pb::Group& group) -> std::string_view {
        if (!roles_allow(standby_, group)) return "the standby's roles do not allow it";
        if (group.standby().node() != standby_ || is_standby_changing(group)) return "it has not been copied";
        if (const auto trouble = troubles.find(group.id()); trouble != troubles.end()) return trouble->second;
        if (here != nullptr && here->known_index() < assigned_at(group, group.standby())) return "it is being copied";
        if (!progress.with_log.contains(group.id())) return "its latest writes have not been copied";
        const bool lacks_segments = group.has_shard() && !progress.with_segments.contains(group.id());
        return lacks_segments ? "its documents are being copied" : "";
    };
    for (const auto& [id, group] : groups) {
        const std::string_view why = group.gone_at_us() == 0 ? lack_of(group) : "";
        if (why.empty()) continue;
        finding.set_count(finding.count() + 1);
        if (group.has_shard()) finding.set_shards(finding.shards() + 1);
        if (finding.examples_size() >= kFindingExamplesMax) continue;
        pb::GroupsReport::Range& example = *finding.add_examples();
        example.set_group(id);
        example.set_table(table_label(group.name()));
        example.set_why(std::string(why));
    }
    return finding;
}

}  // namespace sandstore

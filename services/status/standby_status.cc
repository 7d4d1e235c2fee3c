#include "services/status/standby_status.h"

#include <algorithm>
#include <string_view>

#include "runtime/features/membership.h"
#include "runtime/node_profile.h"
#include "runtime/replica_condition.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

std::string amount_of(uint64_t count, std::string_view one, std::string_view several) {
    return str_cat(count, " ", count == 1 ? one : several);
}

std::string why_without_copies(const pb::RaftConfiguration& root) {
    if (root.feature_level() < feature::kStandbyCopies) {
        return "it stores only metadata until you run `sandstore cluster raise-features`";
    }
    if (profile_of(root, root.standby()).metadata_drive()) return "it stores only metadata, as a --metadata-drive";
    return profile_of(root, root.standby()).no_data() ? "it stores only metadata, because it lacks the data role"
                                                      : "it stores only metadata, because it is drained";
}

void add_root_gaps(const LedCluster& cluster, const pb::NodeStatus& node, StandbyStatus* standby) {
    const pb::RaftStatus& leader = cluster.leader.raft();
    const auto peer = std::ranges::find(leader.peers(), standby->node, &pb::RaftPeerStatus::node_id);
    // The leader may not have noticed yet that the standby has lost its log.
    const bool has_no_log = node.has_raft() && node.raft().voters().empty();
    const uint64_t held = peer == leader.peers().end() || has_no_log ? 0 : peer->match_index();
    standby->entries_behind = leader.commit_index() - std::min(held, leader.commit_index());
    if (held == 0) {
        standby->gaps.emplace_back("its copy of the metadata has not been confirmed");
    } else if (standby->entries_behind > 0) {
        standby->gaps.push_back(
            str_cat("it lacks ", amount_of(standby->entries_behind, "metadata change", "metadata changes")));
    }
    if (!node.raft().state_damage().empty()) standby->gaps.emplace_back("its copy of the metadata is damaged");
}

void add_chunk_gaps(const LedCluster& cluster, const pb::NodeStatus& node, StandbyStatus* standby) {
    const pb::CopiesReport& report = cluster.leader.copies_report();
    const pb::StandbyBacklog& backlog = cluster.leader.standby_backlog();
    standby->chunks_behind = backlog.chunks() + report.lost_on_standby();
    if (standby->chunks_behind > 0) {
        const std::string& problem = report.standby_problem();
        standby->gaps.push_back(str_cat("it lacks ", amount_of(standby->chunks_behind, "chunk", "chunks"),
                                        " of files and objects", problem.empty() ? "" : str_cat(" (", problem, ")")));
    }
    if (backlog.open_blocks() > 0) standby->gaps.emplace_back("it may lack the content of the newest objects");
    const auto count = std::ranges::find(report.nodes(), standby->node, &pb::CopiesReport::Node::node_id);
    const bool is_counted = report.current() && !report.outdated() && count != report.nodes().end() && count->counted();
    if (!node.up()) return;
    if (!node.chunks().problem().empty()) {
        standby->gaps.push_back(str_cat("its chunks cannot be checked (", node.chunks().problem(), ")"));
    } else if (!cluster.leader.has_standby_backlog() || !is_counted) {
        standby->gaps.emplace_back("its chunks are still being counted");
    }
}

void add_group_gaps(const LedCluster& cluster, StandbyStatus* standby) {
    const pb::GroupsReport& report = cluster.status.groups();
    if (!cluster.status.has_groups() || !report.problem().empty()) {
        standby->gaps.emplace_back("its tables, buckets and search shards cannot be checked now");
        return;
    }
    const pb::GroupsReport::Finding& finding = report.not_on_standby();
    standby->shards_behind = finding.shards();
    standby->ranges_behind = finding.count() - finding.shards();
    if (finding.count() > 0) standby->gaps.push_back(finding_text(finding, "is incomplete there"));
}

}  // namespace

std::string StandbyStatus::text() const {
    std::string text = str_cat("the standby ", node, " has no vote until a third node joins");
    if (is_complete()) return text + ". It has a copy of all data";
    for (const std::string& gap : gaps) {
        str_append(&text, &gap == &gaps.front() ? ". Its copy is incomplete: " : "; ", gap);
    }
    return text;
}

std::optional<StandbyStatus> standby_status(const LedCluster& cluster) {
    StandbyStatus standby;
    standby.node = cluster.members().standby();
    if (standby.node.empty()) return std::nullopt;
    const pb::NodeStatus* line = cluster.find(standby.node);
    const pb::NodeStatus& node = line == nullptr ? pb::NodeStatus::default_instance() : *line;
    if (!node.up()) standby.gaps.emplace_back(node.slow() ? "it is not responding" : "it is down");
    add_root_gaps(cluster, node, &standby);
    if (standby_with_copies(cluster.members()).empty()) {
        standby.gaps.push_back(why_without_copies(cluster.members()));
        standby.chunks_behind = cluster.leader.copies_report().chunks();
        standby.shards_behind = cluster.status.groups().shards();
        standby.ranges_behind = cluster.status.groups().ranges() - standby.shards_behind;
        return standby;
    }
    add_chunk_gaps(cluster, node, &standby);
    add_group_gaps(cluster, &standby);
    return standby;
}

}  // namespace sandstore

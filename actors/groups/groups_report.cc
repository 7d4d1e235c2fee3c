#include "actors/groups/groups_report.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/groups/replica_watch.h"
#include "actors/groups/table_label.h"
#include "runtime/replica_condition.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

struct CensusNode {
    const pb::GroupsCensus::Node* line = nullptr;
    std::map<uint32_t, const pb::ReplicasHere::Set*> unsound;
    std::set<uint32_t> disk_full;
};

struct JudgedReplica {
    const pb::GroupReplica* replica = nullptr;
    std::string_view trouble;  // Why it does not count right now; empty: it counts.
    bool is_transient = false;
    bool is_down = false;
    bool is_awaited = false;  // Its node is down, but for less than the repair delay.
    bool is_full = false;

    bool counts() const { return trouble.empty(); }
    bool nearly_counts() const { return counts() || is_transient; }
};

class GroupsJudge {
 public:
    GroupsJudge(const GroupNodes& members, const pb::GroupsCensus& census) : members_(members) {
        for (const pb::GroupsCensus::Node& line : census.nodes()) {
            CensusNode& node = census_[line.node_id()];
            node.line = &line;
            node.disk_full.insert(line.replicas().disk_full().begin(), line.replicas().disk_full().end());
            for (const pb::ReplicasHere::Set& set : line.replicas().unsound()) {
                for (const uint32_t group : set.groups()) node.unsound[group] = &set;
            }
        }
        const auto stays = [](const auto& member) { return member.second.is_member && !member.second.is_leaving; };
        wanted_ = std::min(kGroupReplicas, static_cast<size_t>(std::ranges::count_if(members, stays)));
    }

    void add(const pb::Group& group) {
        replicas_.clear();
        for (const pb::GroupReplica& replica : group.replicas()) replicas_.push_back(judge(group, replica));
        report_.set_ranges(report_.ranges() + 1);
        const bool serves = has_either_majority([](const JudgedReplica& each) { return each.nearly_counts(); });
        if (!serves) {
            note(report_.mutable_unavailable(), group, [this] { return troubles(); });
        } else if (!has_either_majority(
                       [](const JudgedReplica& each) { return each.nearly_counts() && !each.is_full; })) {
            note(report_.mutable_refusing_writes(), group, [this] { return troubles(); });
        }
        count_replicas(group);
        for (const JudgedReplica& judged : replicas_) add_to_node(group, *judged.replica, serves);
        if (const std::string exposure = group_exposure(group, members_); !exposure.empty()) {
            note(report_.mutable_exposed(), group, [&exposure] { return std::string(exposure); });
        }
    }

    pb::GroupsReport finish() {
        for (auto& [id, node] : nodes_) {
            node.set_node_id(id);
            *report_.add_nodes() = std::move(node);
        }
        for (const auto& [id, member] : members_) {
            if (member.is_member && member.is_away) report_.add_lost_nodes(id);
        }
        return std::move(report_);
    }

 private:
    JudgedReplica judge(const pb::Group& group, const pb::GroupReplica& replica) const {
        JudgedReplica judged;
        judged.replica = &replica;
        const auto member = members_.find(replica.node());
        const auto node = census_.find(replica.node());
        if (node == census_.end()) {
            judged.is_down = true;
            judged.is_awaited = member != members_.end() && member->second.is_home();
            judged.trouble = "is down";
            return judged;
        }
        const pb::GroupsCensus::Node& line = *node->second.line;
        judged.is_full = node->second.disk_full.contains(group.id());
        const auto unsound = node->second.unsound.find(group.id());
        if (!line.has_replicas()) {
            // An earlier release does not report on its replicas.
            if (replica.phase() == pb::GroupReplica::COMES) judged.trouble = condition_text(pb::REPLICA_NO_VOTE);
        } else if (line.replicas().known_index() < assigned_at(group, replica)) {
            judged.trouble = condition_text(pb::REPLICA_STARTING);
            judged.is_transient = line.replicas().settled() && replica.since() == group.created();
        } else if (unsound != node->second.unsound.end()) {
            judged.trouble = condition_text(unsound->second->condition());
            judged.is_transient = unsound->second->transient();
        }
        if (judged.counts() && line.disk_slow()) {
            judged.trouble = "is on a disk that is not responding";
            judged.is_transient = true;
        }
        return judged;
    }

    // Among the voters before a move (`without` is COMES) or after it (GOES).
    template <typename Counts>
    bool has_majority(pb::GroupReplica::Phase without, const Counts& counts) const {
        size_t voters = 0;
        size_t counted = 0;
        for (const JudgedReplica& judged : replicas_) {
            if (judged.replica->phase() == without) continue;
            ++voters;
            if (counts(judged)) ++counted;
        }
        return 2 * counted > voters;
    }

    // The root group does not know which of the two sets is in force.
    template <typename Counts>
    bool has_either_majority(const Counts& counts) const {
        return has_majority(pb::GroupReplica::COMES, counts) || has_majority(pb::GroupReplica::GOES, counts);
    }

    void count_replicas(const pb::Group& group) {
        // A successor that replays the log can pass an old configuration in which its node voted. So it counts only
        // once the root group has recorded the end of the move.
        const auto present = std::ranges::count_if(replicas_, [](const JudgedReplica& each) {
            return each.nearly_counts() && each.replica->phase() != pb::GroupReplica::COMES;
        });
        const auto awaited = std::ranges::count_if(replicas_, [](const JudgedReplica& each) {
            return each.is_awaited && each.replica->phase() == pb::GroupReplica::STAYS;
        });
        if (std::cmp_greater_equal(present, wanted_)) return;
        if (std::cmp_greater_equal(present + awaited, wanted_)) {
            report_.set_with_node_down(report_.with_node_down() + 1);
            return;
        }
        note(report_.mutable_under_replicated(), group, [&] {
            const std::string why = troubles();
            return str_cat(present, " of ", wanted_, " replicas are in sync", why.empty() ? "" : ": ", why);
        });
    }

    // Stopping a node needs both majorities, and nothing is taken on trust.
    void add_to_node(const pb::Group& group, const pb::GroupReplica& replica, bool serves) {
        pb::GroupsReport::Node& node = nodes_[replica.node()];
        node.set_replicas(node.replicas() + 1);
        const auto continues = [&replica](const JudgedReplica& each) {
            return each.replica != &replica && each.counts() && !each.is_full;
        };
        const auto is_needed_in = [&](pb::GroupReplica::Phase without) {
            return replica.phase() != without && !has_majority(without, continues);
        };
        if (is_needed_in(pb::GroupReplica::COMES) || is_needed_in(pb::GroupReplica::GOES)) {
            note(node.mutable_needed(), group, [&] {
                const std::string why = troubles();
                if (!why.empty()) return std::string(why);
                return is_moving(group) ? std::string("its replicas are still being changed")
                                        : str_cat("it has only ", replicas_.size(), " replicas");
            });
        }
        if (!serves) note(node.mutable_stuck(), group, [this] { return troubles(); });
    }

    std::string troubles() const {
        std::string text;
        for (const JudgedReplica& judged : replicas_) {
            if (judged.counts() && !judged.is_full) continue;
            const std::string& node = judged.replica->node();
            if (!text.empty()) text += ", ";
            if (judged.is_full) {
                str_append(&text, "the disk of ", node, " is full");
            } else {
                str_append(&text, judged.is_down ? "" : "the replica on ", node, " ", judged.trouble);
            }
        }
        return text;
    }

    template <typename Why>
    static void note(pb::GroupsReport::Finding* finding, const pb::Group& group, const Why& why) {
        finding->set_count(finding->count() + 1);
        if (finding->examples_size() >= kFindingExamplesMax) return;
        pb::GroupsReport::Range* range = finding->add_examples();
        range->set_group(group.id());
        range->set_table(table_label(group.name()));
        range->set_why(why());
    }

    const GroupNodes& members_;
    std::map<std::string, CensusNode> census_;
    size_t wanted_ = 0;
    std::vector<JudgedReplica> replicas_;  // Of the group being added.
    std::map<std::string, pb::GroupsReport::Node> nodes_;
    pb::GroupsReport report_;
};

}  // namespace

pb::GroupsReport judge_groups(const std::map<uint32_t, pb::Group>& groups, const GroupNodes& members,
                              const pb::GroupsCensus& census) {
    GroupsJudge judge(members, census);
    for (const auto& [id, group] : groups) {
        if (group.gone_at_us() == 0) judge.add(group);
    }
    return judge.finish();
}

}  // namespace sandstore

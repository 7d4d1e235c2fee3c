#include "actors/groups/groups_report.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/groups/replica_watch.h"
#include "actors/groups/table_label.h"
#include "actors/placement/shard_plan.h"
#include "runtime/failure_margin.h"
#include "runtime/node_pools.h"
#include "runtime/planted.h"
#include "runtime/redundancy.h"
#include "runtime/replica_condition.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

struct CensusNode {
    const pb::GroupsCensus::Node* line = nullptr;
    std::map<uint32_t, const pb::ReplicasHere::Set*> unsound;
    std::set<uint32_t> disk_full;
    std::set<uint32_t> rebuilding;
    std::set<uint32_t> incomplete;
};

struct JudgedReplica {
    const pb::GroupReplica* replica = nullptr;
    std::string_view trouble;  // Why it does not count right now; empty: it counts.
    bool is_transient = false;
    bool is_down = false;
    bool is_awaited = false;  // Its node is down, but for less than the repair delay.
    bool is_full = false;
    bool is_rebuilding = false;  // A data replica of a shard that lacks documents. It still votes.
    bool is_opening = false;     // Its node is up, but it has not said yet whether it has them.

    bool counts() const { return trouble.empty(); }
    bool is_alive() const {  // It is up and has kept its data, though it may not count now.
        return !is_down && trouble != condition_text(pb::REPLICA_LOST) &&
               trouble != condition_text(pb::REPLICA_DAMAGED) && trouble != condition_text(pb::REPLICA_NO_VOTE);
    }
    bool nearly_counts() const { return counts() || is_transient; }
    // Of a shard. Its documents can be read without a majority.
    bool has_documents() const { return !replica->witness() && !is_down && !is_rebuilding && !is_opening; }
    bool nearly_has_documents() const {
        return has_documents() || (!replica->witness() && !is_rebuilding && is_transient);
    }
};

class GroupsJudge {
 public:
    GroupsJudge(const GroupNodes& members, const pb::GroupsCensus& census, const RangePolicy& policy)
        : members_(members),
          data_nodes_(nodes_for_tables(members)),
          masters_(nodes_for_catalog(members)),
          demanded_(policy.replicas),
          range_pool_(policy.pool) {
        for (const pb::GroupsCensus::Node& line : census.nodes()) {
            CensusNode& node = census_[line.node_id()];
            node.line = &line;
            node.disk_full.insert(line.replicas().disk_full().begin(), line.replicas().disk_full().end());
            node.rebuilding.insert(line.replicas().rebuilding().begin(), line.replicas().rebuilding().end());
            node.incomplete.insert(line.replicas().incomplete().begin(), line.replicas().incomplete().end());
            for (const pb::ReplicasHere::Set& set : line.replicas().unsound()) {
                for (const uint32_t group : set.groups()) node.unsound[group] = &set;
            }
        }
        const auto stays = [](const auto& member) { return member.second.is_member && !member.second.is_leaving; };
        wanted_ = policy.replicas_on(static_cast<size_t>(std::ranges::count_if(data_nodes_, stays)));
        wanted_of_catalog_ = policy.replicas_on(static_cast<size_t>(std::ranges::count_if(masters_, stays)));
    }

    void add(const pb::Group& group) {
        replicas_.clear();
        for (const pb::GroupReplica& replica : group.replicas()) replicas_.push_back(judge(group, replica));
        report_.set_ranges(report_.ranges() + 1);
        const bool serves = has_either_majority([](const JudgedReplica& each) { return each.nearly_counts(); });
        const bool lacks_documents =
            group.has_shard() && std::ranges::none_of(replicas_, &JudgedReplica::nearly_has_documents);
        if (!serves) {
            pb::GroupsReport::Finding* unavailable = report_.mutable_unavailable();
            note(unavailable, group, [this] { return troubles(); });
            if (has_either_majority([](const JudgedReplica& each) { return each.is_alive(); }))
                unavailable->set_with_live_majority(unavailable->with_live_majority() + 1);
        } else if (lacks_documents) {
            note(
                report_.mutable_unavailable(), group,
                [this] { return str_cat(legacy_words::kLacksDocuments, " has all documents: ", troubles()); }, true);
        } else if (!has_either_majority(
                       [](const JudgedReplica& each) { return each.nearly_counts() && !each.is_full; })) {
            note(report_.mutable_refusing_writes(), group, [this] { return troubles(); });
        }
        const bool is_catalog = is_search_table(group.name()) && !group.has_shard();
        if (group.has_shard()) {
            count_shard_replicas(group);
        } else {
            count_replicas(group, is_catalog ? wanted_of_catalog_ : wanted_);
            add_demand(group, pb::NodeDemand::RANGES, is_catalog ? kMasterPool : range_pool_.c_str(),
                       is_catalog ? std::max(wanted_of_catalog_, kGroupReplicasMin) : demanded_);
        }
        for (const JudgedReplica& judged : replicas_) add_to_node(group, *judged.replica, serves && !lacks_documents);
        add_to_hosts(group);
        add_margin(group, serves && !lacks_documents);
        const std::string exposure = group.has_shard() ? shard_exposure(group, members_)
                                                       : group_exposure(group, is_catalog ? masters_ : data_nodes_);
        if (!exposure.empty()) {
            note(report_.mutable_exposed(), group, [&exposure] { return std::string(exposure); });
        }
    }

    pb::GroupsReport finish() {
        for (auto& [id, node] : nodes_) {
            node.set_node_id(id);
            *report_.add_nodes() = std::move(node);
        }
        for (auto& [name, host] : hosts_) {
            host.set_node_id(name);
            *report_.add_hosts() = std::move(host);
        }
        report_.mutable_margin();  // Also without ranges, it shows that the hosts were judged.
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
        judged.is_rebuilding = node->second.rebuilding.contains(group.id());
        judged.is_opening =
            node->second.incomplete.contains(group.id()) || judged.trouble == condition_text(pb::REPLICA_STARTING);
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

    void add_demand(const pb::Group& group, pb::NodeDemand::Kind kind, const std::string& pool, size_t nodes) {
        pb::NodeDemand& demand = demand_for(kind, pool, static_cast<uint32_t>(nodes), report_.mutable_demands());
        demand.set_count(demand.count() + 1);
        if (demand.count() > 1) return;
        demand.set_table(table_label(group.name()));
        demand.set_group(group.id());
    }

    void count_replicas(const pb::Group& group, size_t wanted) {
        // A successor that replays the log can pass an old configuration in which its node voted. So it counts only
        // once the root group has recorded the end of the move.
        const auto present = std::ranges::count_if(replicas_, [](const JudgedReplica& each) {
            return each.nearly_counts() && each.replica->phase() != pb::GroupReplica::COMES;
        });
        const auto awaited = std::ranges::count_if(replicas_, [](const JudgedReplica& each) {
            return each.is_awaited && each.replica->phase() == pb::GroupReplica::STAYS;
        });
        if (std::cmp_greater_equal(present, wanted)) return;
        if (std::cmp_greater_equal(present + awaited, wanted)) {
            report_.set_with_node_down(report_.with_node_down() + 1);
            return;
        }
        note(report_.mutable_under_replicated(), group, [&] {
            const std::string why = troubles();
            return str_cat(present, " of ", wanted, " replicas are in sync", why.empty() ? "" : ": ", why);
        });
    }

    void count_shard_replicas(const pb::Group& shard) {
        report_.set_shards(report_.shards() + 1);
        const ShardTarget target = shard_target(shard.shard(), members_);
        add_demand(shard, pb::NodeDemand::SHARDS, search_pool(target.tier), target.configured);
        if (target.configured % 2 == 0) {
            add_demand(shard, pb::NodeDemand::WITNESSES, kWitnessPool, target.configured + 1);
        }
        size_t copies = 0;  // Of all documents.
        size_t present = 0;
        size_t awaited = 0;
        size_t voters = 0;  // Present or awaited.
        size_t voters_present = 0;
        for (const JudgedReplica& each : replicas_) {
            if (each.replica->phase() == pb::GroupReplica::COMES) continue;
            const bool is_awaited = each.is_awaited && each.replica->phase() == pb::GroupReplica::STAYS;
            copies += each.nearly_has_documents() ? 1 : 0;
            present += each.nearly_counts() && each.nearly_has_documents() ? 1 : 0;
            awaited += is_awaited && !each.replica->witness() ? 1 : 0;
            voters_present += each.nearly_counts() ? 1 : 0;
            voters += each.nearly_counts() || is_awaited ? 1 : 0;
        }
        const auto with_troubles = [this](const std::string& fact) {
            const std::string why = troubles();
            return str_cat(fact, why.empty() ? "" : ": ", why);
        };
        const auto is_draining = [](const auto& node) { return node.second.is_leaving; };
        const bool wants_more = copies == 1 && shard.shard().data_replicas() > 1;
        if (wants_more && (target.data_replicas > 1 || std::ranges::any_of(members_, is_draining))) {
            const auto only = std::ranges::find_if(replicas_, &JudgedReplica::nearly_has_documents);
            note(report_.mutable_single_copy(), shard, [&] {
                const std::string why = troubles();
                return str_cat("that of ", only->replica->node(), why.empty() ? "" : ", because ", why);
            });
        }
        const size_t wanted_voters = target.data_replicas + (target.witness ? 1 : 0);
        if (present + awaited < target.data_replicas) {
            note(report_.mutable_under_replicated(), shard, [&] {
                return with_troubles(str_cat(present, " of ", target.data_replicas, " data replicas are in sync"));
            });
        } else if (voters < wanted_voters) {
            note(report_.mutable_under_replicated(), shard, [&] { return with_troubles("its witness is missing"); });
        } else if (present < target.data_replicas || voters_present < wanted_voters) {
            report_.set_with_node_down(report_.with_node_down() + 1);
        }
    }

    // Whether no other data replica is known to have all documents.
    bool has_last_copy(const pb::Group& group, const pb::GroupReplica& replica) const {
        const auto is_another_copy = [&replica](const JudgedReplica& each) {
            return each.replica != &replica && each.counts() && each.has_documents();
        };
        const auto own = std::ranges::find(replicas_, &replica, &JudgedReplica::replica);
        return group.has_shard() && !replica.witness() && !own->is_rebuilding &&
               std::ranges::none_of(replicas_, is_another_copy);
    }

    // Stopping a node needs both majorities, and nothing is taken on trust.
    void add_to_node(const pb::Group& group, const pb::GroupReplica& replica, bool serves) {
        pb::GroupsReport::Node& node = nodes_[replica.node()];
        node.set_replicas(node.replicas() + 1);
        if (group.has_shard()) node.set_shards(node.shards() + 1);
        const auto continues = [&replica](const JudgedReplica& each) {
            return each.replica != &replica && each.counts() && !each.is_full;
        };
        const auto is_needed_in = [&](pb::GroupReplica::Phase without) {
            return replica.phase() != without && !has_majority(without, continues);
        };
        if (has_last_copy(group, replica)) {
            note(node.mutable_needed(), group, [&] {
                const std::string why = troubles();
                return str_cat("no other node has all its documents", why.empty() ? "" : ": ", why);
            });
        } else if (is_needed_in(pb::GroupReplica::COMES) || is_needed_in(pb::GroupReplica::GOES)) {
            note(node.mutable_needed(), group, [&] {
                const std::string why = troubles();
                if (!why.empty()) return std::string(why);
                return is_moving(group) ? std::string("its replicas are still being changed")
                                        : str_cat("it has only ", replicas_.size(),
                                                  replicas_.size() == 1 ? " replica" : " replicas");
            });
        }
        if (!serves) note(node.mutable_stuck(), group, [this] { return troubles(); });
    }

    std::string_view host_of(const JudgedReplica& judged) const {
        const auto member = members_.find(judged.replica->node());
        return member == members_.end() ? std::string_view() : member->second.host;
    }

    // As add_to_node(), for all replicas on a labeled host at once.
    void add_to_hosts(const pb::Group& group) {
        std::set<std::string_view> hosts;
        for (const JudgedReplica& judged : replicas_) hosts.insert(host_of(judged));
        hosts.erase("");
        for (const std::string_view host : hosts) {
            const auto continues = [&](const JudgedReplica& each) {
                return host_of(each) != host && each.counts() && !each.is_full;
            };
            const auto keeps_documents = [&](const JudgedReplica& each) {
                return host_of(each) != host && each.counts() && each.has_documents();
            };
            const bool is_dispensable = has_majority(pb::GroupReplica::COMES, continues) &&
                                        has_majority(pb::GroupReplica::GOES, continues) &&
                                        (!group.has_shard() || std::ranges::any_of(replicas_, keeps_documents));
            if (is_dispensable || planted("host-stop-ignores-ranges")) continue;
            note(hosts_[std::string(host)].mutable_needed(), group, [&] {
                const auto here =
                    std::ranges::count_if(replicas_, [&](const auto& one) { return host_of(one) == host; });
                const std::string why = troubles();
                return str_cat("the host has ", here, " of its ", replicas_.size(), " replicas",
                               why.empty() ? "" : ", and ", why);
            });
        }
    }

    void add_margin(const pb::Group& group, bool serves) {
        int32_t drives = INT32_MAX;
        int32_t hosts = INT32_MAX;
        const auto require = [&](size_t needed, const auto& counts) {
            std::vector<std::string_view> on_drives;
            std::vector<std::string_view> on_hosts;
            for (const JudgedReplica& each : replicas_) {
                if (!counts(each)) continue;
                on_drives.push_back(each.replica->node());
                on_hosts.push_back(host_or_node(host_of(each), each.replica->node()));
            }
            drives = std::min(drives, spare_domains(std::move(on_drives), needed));
            hosts = std::min(hosts, spare_domains(std::move(on_hosts), needed));
        };
        // A new replica gets its vote only after it has caught up, so a move costs no margin unless its node fails.
        const auto comes = [](const JudgedReplica& each) { return each.replica->phase() == pb::GroupReplica::COMES; };
        const bool has_moved =
            std::ranges::all_of(replicas_, [&](const auto& one) { return !comes(one) || one.counts(); });
        for (const pb::GroupReplica::Phase without : {pb::GroupReplica::COMES, pb::GroupReplica::GOES}) {
            if (has_moved && without == pb::GroupReplica::COMES) continue;
            const auto votes = [without](const JudgedReplica& each) { return each.replica->phase() != without; };
            require(static_cast<size_t>(std::ranges::count_if(replicas_, votes)) / 2 + 1,
                    [&](const JudgedReplica& each) {
                        return votes(each) && (each.nearly_counts() || (comes(each) && !each.is_down));
                    });
        }
        if (group.has_shard()) require(1, [](const JudgedReplica& each) { return each.nearly_has_documents(); });
        const int32_t least = serves ? 0 : -1;
        const auto name = [&group] { return str_cat(table_label(group.name()), " (group ", group.id(), ")"); };
        lower_margin(std::max(drives, least), std::max(hosts, least), name, report_.mutable_margin());
    }

    std::string troubles() const {
        std::string text;
        for (const JudgedReplica& judged : replicas_) {
            if (judged.counts() && !judged.is_full && !judged.is_rebuilding) continue;
            const std::string& node = judged.replica->node();
            if (!text.empty()) text += ", ";
            if (judged.is_full) {
                str_append(&text, "the disk of ", node, " is full");
            } else if (judged.is_rebuilding) {
                str_append(&text, "the replica on ", node, " lacks documents and is being rebuilt");
            } else {
                str_append(&text, judged.is_down ? "" : "the replica on ", node, " ", judged.trouble);
            }
        }
        return text;
    }

    template <typename Why>
    static void note(pb::GroupsReport::Finding* finding, const pb::Group& group, const Why& why,
                     bool lacks_documents = false) {
        finding->set_count(finding->count() + 1);
        if (group.has_shard()) finding->set_shards(finding->shards() + 1);
        if (finding->examples_size() >= kFindingExamplesMax) return;
        pb::GroupsReport::Range* range = finding->add_examples();
        range->set_group(group.id());
        range->set_table(table_label(group.name()));
        range->set_why(why());
        range->set_lacks_documents(lacks_documents);
    }

    const GroupNodes& members_;
    const GroupNodes data_nodes_;
    const GroupNodes masters_;
    const size_t demanded_;
    const std::string range_pool_;
    std::map<std::string, CensusNode> census_;
    size_t wanted_ = 0;
    size_t wanted_of_catalog_ = 0;
    std::vector<JudgedReplica> replicas_;  // Of the group being added.
    std::map<std::string, pb::GroupsReport::Node> nodes_;
    std::map<std::string, pb::GroupsReport::Node> hosts_;
    pb::GroupsReport report_;
};

}  // namespace

pb::GroupsReport judge_groups(const std::map<uint32_t, pb::Group>& groups, const GroupNodes& members,
                              const pb::GroupsCensus& census, const RangePolicy& policy) {
    GroupsJudge judge(members, census, policy);
    for (const auto& [id, group] : groups) {
        if (group.gone_at_us() == 0) judge.add(group);
    }
    return judge.finish();
}

}  // namespace sandstore

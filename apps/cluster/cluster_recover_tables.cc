// sandstore cluster recover-tables: the last resort for tables, as cluster recover is for the first group. The cluster
// runs, and has a leader.
//
// It adopts the replicas that nodes set aside after `cluster recover`, asks the replicas of every range whether they
// have a majority, recovers those that have none, and checks that each table's ranges hold all keys. One step may
// depend on another, so with --force it repeats them until nothing is left to do or to wait for. Last, it recovers the
// search shards that have no data replica with all documents.
#include <gflags/gflags.h>
#include <json/json.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/groups/table_label.h"
#include "actors/objects/object_keys.h"
#include "actors/root/group_table.h"
#include "actors/table/search_maintenance.h"
#include "apps/backup/namespace_export.h"
#include "apps/cluster/cluster_tools.h"
#include "apps/cluster/index_labels.h"
#include "apps/cluster/range_adoption.h"
#include "apps/common/client_flags.h"
#include "apps/common/search_tools.h"
#include "apps/operator/cluster_operator.h"
#include "apps/operator/command_record.h"
#include "client/calls.h"
#include "client/table.h"
#include "runtime/flags.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/status/status_json.h"

DEFINE_bool(force_tables, false, "perform the recovery; without this flag the command is a dry run");
DEFINE_bool(discard_lost_catalog, false,
            "with --force: if no replica of the search catalog survives, continue with an empty one");

namespace sandstore {

namespace {

constexpr uint64_t kRecoveryPauseUs = 200'000;
constexpr uint64_t kDryRunWaitUs = 10'000'000;  // For nodes that are starting their replicas.
constexpr uint32_t kBlobDirectoryMode = 0700;

const CommandSpec& recover_tables_spec() {
    static const CommandSpec kSpec = {
        .name = "cluster recover-tables",
        .summary =
            "Recover tables, or key ranges of tables, that have permanently lost a majority of their replicas. Each "
            "continues from its most up-to-date surviving replica and gets new replicas. Acknowledged writes may be "
            "lost. After `cluster recover`, also adopt the ranges that the nodes have set aside. A search shard whose "
            "replicas all lack documents continues with those that survive.",
        .usage = "sandstore cluster recover-tables [--force] [flags] [TABLE...]",
        .groups = {cluster_flags(), {"Options", {"force=force_tables", "discard_lost_catalog", "json"}}},
        .positionals_max = 10'000,
        .positionals_name = "TABLE",
        .notes =
            "Without --force nothing is changed. Without TABLE all tables, buckets and search shards are checked. "
            "Ranges\n"
            "that have a majority are left alone, and so are shards that also have a replica with all documents.\n"
            "Exit status: 0 success or nothing to do, 1 failure or, with --force, lost keys, 2 usage error.",
    };
    return kSpec;
}

// One line of the output.
struct RangeOutcome {
    std::string table;
    std::string silent;  // Nodes, for people.
    std::string left;
    std::string survivor;  // Once it goes on.
    std::string problem;
    std::string adoption;          // What was, or would be, changed in the root group's records.
    bool is_dead = false;          // It had no majority.
    bool lacks_documents = false;  // Of a shard: no data replica had them all.
    std::string loss;              // What the shard has lost; in a dry run, what its replicas lack.
    std::string caveat;            // Why the surviving replica may lack acknowledged writes.
};
using RangeOutcomes = std::map<uint32_t, RangeOutcome>;

std::string joined_names(const auto& names) {
    std::string text;
    for (const std::string& name : names) str_append(&text, text.empty() ? "" : ", ", name);
    return text;
}

std::string words_for(const pb::Status& status) {
    return status.message().empty() ? pb::StatusCode_Name(status.code()) : status.message();
}

std::string words_for(const pb::KeyRange& keys) {
    if (keys.from().empty() && keys.to().empty()) return "its keys";
    return str_cat("the keys from ", keys.from().empty() ? "the start" : str_cat('"', one_line(keys.from()), '"'),
                   " to ", keys.to().empty() ? "the end" : str_cat('"', one_line(keys.to()), '"'));
}

std::string caveat_about(const pb::RecoveryReport& report) {
    if (std::ranges::count(report.unfinished(), report.survivor()) > 0) {
        return "its first copy had not finished, so it lacks part of the data";
    }
    const bool is_learner = std::ranges::count(report.learners(), report.survivor()) > 0;
    return is_learner ? "it was copied in the background, so it may lack the latest writes" : "";
}

// Moves of replicas do not count.
bool have_same_ranges(const std::vector<pb::Group>& one, const std::vector<pb::Group>& other) {
    return std::ranges::equal(one, other, [](const pb::Group& a, const pb::Group& b) {
        return a.id() == b.id() && a.range().to() == b.range().to() && a.joins() == b.joins() &&
               a.begins() == b.begins() && a.gone_at_us() == b.gone_at_us();
    });
}

class TableRecovery {
 public:
    TableRecovery(const pb::ClusterStatus& status, std::set<std::string> named)
        : client_(client_options_from_flags()),
          root_(best_informed(status)->raft().configuration()),
          named_(std::move(named)) {
        const std::set<std::string> members = members_of(root_);
        for (const pb::NodeStatus& node : status.nodes()) {
            if (node.up() && members.contains(node.id())) up_.insert(node.id());
        }
    }

    // Returns why it could not be carried out, or "".
    std::string run() {
        std::string problem = list_tables();
        if (problem.empty() && !root_.recovered().empty()) problem = list_orphans();
        if (!problem.empty()) return problem;
        for (const std::string& name : named_) {
            const auto is_of_table = [&name](const OrphanReplica& one) { return one.replica.group().name() == name; };
            if (!tables_.contains(name) && std::ranges::none_of(orphans_, is_of_table)) {
                return str_cat("no such table: ", name);
            }
        }
        std::set<std::string> open = named_;
        if (!orphans_.empty()) problem = adopt_orphans(&open);
        if (!problem.empty()) return problem;
        for (const auto& [name, groups] : tables_) {
            if (named_.empty()) open.insert(name);
        }
        std::erase_if(open, [this](const std::string& name) { return offline_.contains(name); });
        for (renew_deadline(); !open.empty(); client_.run_until([] { return false; }, kRecoveryPauseUs)) {
            const bool was_late = is_late();  // Then this round reports what it would otherwise wait for.
            if (problem = check_tables(&open); !problem.empty()) return problem;
            if (open.empty()) break;
            if (was_late && is_late()) return str_cat("timeout: not finished with ", joined_names(open), "; try again");
        }
        return recover_documents();
    }

    const RangeOutcomes& outcomes() const { return outcomes_; }

 private:
    void renew_deadline() {
        const uint64_t wait_us =
            std::min(client_.options().timeout_us, FLAGS_force_tables ? UINT64_MAX : kDryRunWaitUs);
        deadline_ = std::chrono::steady_clock::now() + std::chrono::microseconds(wait_us);
    }
    bool is_late() const { return std::chrono::steady_clock::now() >= deadline_; }

    pb::MutationResult ask(const pb::RecoverGroup& request) {
        pb::Mutation mutation;
        *mutation.mutable_recover_group() = request;
        const Message reply = ask_cluster(client_, message_of(std::move(mutation)));
        pb::MutationResult result = reply->mutation_result();
        if (!reply->has_mutation_result()) *result.mutable_status() = reply->request_failed().status();
        return result;
    }

    pb::MutationResult ask_until_free(const pb::RecoverGroup& request) {
        for (uint64_t waited_us = 0;; waited_us += kRecoveryPauseUs) {
            pb::MutationResult result = ask(request);
            if (result.status().code() != pb::STATUS_EBUSY || waited_us >= client_.options().timeout_us) return result;
            client_.run_until([] { return false; }, kRecoveryPauseUs);
        }
    }

    std::string list_tables() {
        Result<std::vector<pb::Group>> groups = Table::list(client_);
        if (!groups.ok()) return groups.status().text();
        groups_ = std::move(groups).take();
        tables_.clear();
        for (const pb::Group& group : groups_) tables_[group.name()].push_back(group);
        return "";
    }

    RangeOutcome& outcome_of(uint32_t group, const std::string& table) {
        outcomes_[group].table = table;
        return outcomes_[group];
    }

    // --- Replicas that are set aside

    std::string list_orphans() {
        orphans_.clear();
        for (const std::string& node : up_) {
            pb::RecoverGroup request;
            request.mutable_set_aside()->set_node(node);
            for (bool has_more = true; has_more;) {
                const pb::MutationResult result = ask_until_free(request);
                if (result.status().code() == pb::STATUS_INVALID_ARGUMENT) return "";  // Earlier releases have none.
                if (result.status().code() != pb::STATUS_OK) {
                    return str_cat("cannot list the replicas that ", node,
                                   " has set aside: ", words_for(result.status()));
                }
                for (const pb::SetAsideReplica& replica : result.recovery().set_aside()) {
                    orphans_.push_back({node, replica});
                    request.mutable_set_aside()->set_after(replica.group().id());
                }
                has_more = result.recovery().more();
            }
        }
        return "";
    }

    // The Balancer may change a table between the plan and its adoption, so each attempt plans again.
    std::string adopt_orphans(std::set<std::string>* open) {
        renew_deadline();
        for (bool is_stale = true; is_stale;) {
            is_stale = false;
            RangeReports reports;
            for (const pb::Group& group : groups_) {
                if (std::string problem = inspect(group, &reports); !problem.empty()) return problem;
            }
            if (std::string problem = list_tables(); !problem.empty()) return problem;
            const AdoptionPlan plan = plan_adoption(groups_, reports, orphans_, GroupTable::id_min(root_));
            for (const auto& [group, why] : plan.refused) outcomes_[group].problem = str_cat("kept set aside: ", why);
            for (const TableAdoption& adoption : plan.tables) {
                if (!named_.empty() && !named_.contains(adoption.table)) continue;
                open->insert(adoption.request.table());
                is_stale = (adopt(adoption) == pb::STATUS_ESTALE && !is_late()) || is_stale;
            }
            if (std::string problem = list_tables(); !problem.empty()) return problem;
        }
        return "";
    }

    pb::StatusCode adopt(const TableAdoption& adoption) {
        const std::string& name = adoption.request.table();
        std::map<uint32_t, std::vector<std::string>> nodes;
        for (const OrphanReplica& orphan : adoption.release) nodes[orphan.replica.group().id()].push_back(orphan.node);
        const pb::Status status = FLAGS_force_tables ? carry_out(adoption) : pb::Status();
        const bool is_adopted = FLAGS_force_tables && status.code() == pb::STATUS_OK;
        for (const auto& [group, holders] : nodes) {
            RangeOutcome& outcome = outcome_of(group, name);
            outcome.left = joined_names(holders);
            outcome.problem = status.code() == pb::STATUS_OK ? "" : str_cat("kept set aside: ", words_for(status));
            outcome.adoption =
                str_cat(is_adopted ? "adopted" : "would adopt", " the replicas set aside on ", outcome.left,
                        name == adoption.table ? "" : str_cat(" (the name ", adoption.table, " is taken)"));
        }
        offline_.insert(name);
        if (is_adopted) {
            offline_.erase(name);
            std::erase_if(orphans_, [&](const OrphanReplica& one) { return nodes.contains(one.replica.group().id()); });
        }
        return status.code();
    }

    pb::Status carry_out(const TableAdoption& adoption) {
        uint64_t index = adoption.request.epoch();
        if (!adoption.request.groups().empty()) {
            pb::RecoverGroup request;
            *request.mutable_adopt() = adoption.request;
            const pb::MutationResult result = ask(request);
            if (result.status().code() != pb::STATUS_OK) return result.status();
            index = result.groups(0).epoch();
        }
        if (pb::Status status = make_blob_directory(adoption.request.table()); status.code() != pb::STATUS_OK) {
            return status;
        }
        std::map<std::string, pb::RecoverGroup> releases;
        for (const OrphanReplica& orphan : adoption.release) {
            pb::SetAsideRequest& release = *releases[orphan.node].mutable_set_aside();
            release.set_node(orphan.node);
            release.set_after(UINT32_MAX);
            release.add_release(orphan.replica.group().id());
            release.set_release_index(index);
        }
        for (const auto& [node, request] : releases) {
            const pb::Status status = ask_until_free(request).status();
            if (status.code() != pb::STATUS_OK)
                return make_status(status.code(), str_cat(node, ": ", words_for(status)));
        }
        request_blob_registration(adoption.request.table());
        return {};
    }

    // The adopted ranges may name blobs whose block was lost with the root log. The leader registers them when it
    // closes this unused block, and fsck waits for that. If the block is refused, the sweeper registers them later.
    void request_blob_registration(const std::string& table) {
        if (!is_bucket_table(table)) return;
        pb::Mutation mutation;
        mutation.set_storage_access(pb::STORAGE_ACCESS_FORCED);
        mutation.mutable_change_blobs()->set_table(table);
        mutation.mutable_change_blobs()->set_opened(1);
        ask_cluster(client_, message_of(std::move(mutation)));
    }

    // A bucket that was created in the lost part of the log has lost its directory, and could take no large object.
    pb::Status make_blob_directory(const std::string& table) {
        if (!is_bucket_table(table)) return {};
        for (const std::string& path : {std::string(kBlobsDirectory), blob_directory(table)}) {
            Result<pb::Attributes> made = client_.make_directory(path, false, kBlobDirectoryMode);
            if (made.ok() && made->uid() != 0) {
                pb::SetAttributes owner;
                owner.mutable_at()->set_path(path);
                owner.set_uid(0);
                owner.set_gid(0);
                made = client_.set_attributes(std::move(owner));
            }
            if (made.ok() || made.code() == pb::STATUS_EEXIST) continue;
            return make_status(made.code(), str_cat("cannot create ", path, ": ", made.text()));
        }
        return {};
    }

    // --- Ranges without a majority

    // Adds nothing for a group that no longer exists.
    std::string inspect(const pb::Group& group, RangeReports* reports) {
        pb::RecoverGroup request;
        request.set_id(group.id());
        request.set_inspect(true);
        const pb::MutationResult result = ask_until_free(request);
        const pb::StatusCode code = result.status().code();
        if (code == pb::STATUS_OK) (*reports)[group.id()] = result.recovery();
        if (code == pb::STATUS_INVALID_ARGUMENT) {
            can_inspect_ = false;
            (*reports)[group.id()] = guess_from_nodes(group);
        }
        if (reports->contains(group.id()) || code == pb::STATUS_ENOENT) return "";
        return str_cat("cannot inspect group ", group.id(), ": ", words_for(result.status()));
    }

    // For a leader of an earlier release. It checks a named table itself when asked to recover it.
    pb::RecoveryReport guess_from_nodes(const pb::Group& group) const {
        pb::RecoveryReport report;
        int balance = 0;
        for (const pb::GroupReplica& replica : group.replicas()) {
            const bool is_up = up_.contains(replica.node());
            is_up ? report.add_holders(replica.node()) : report.add_silent(replica.node());
            if (replica.phase() != pb::GroupReplica::COMES) balance += is_up ? 1 : -1;
        }
        report.set_has_majority(balance > 0 && named_.empty());
        return report;
    }

    // Leaves in `open` the tables that need another look.
    std::string check_tables(std::set<std::string>* open) {
        const std::map<std::string, std::vector<pb::Group>> inspected = tables_;
        RangeReports reports;
        std::erase_if(*open, [this](const std::string& name) { return !tables_.contains(name); });
        for (const pb::Group& group : groups_) {
            if (!open->contains(group.name())) continue;
            if (std::string problem = inspect(group, &reports); !problem.empty()) return problem;
        }
        if (std::string problem = list_tables(); !problem.empty()) return problem;
        std::erase_if(*open, [&](const std::string& name) {
            if (!tables_.contains(name)) return true;
            // A split or merge between the two lists would look like a gap.
            return check_table(tables_.at(name), reports, have_same_ranges(inspected.at(name), tables_.at(name)));
        });
        return list_tables();
    }

    // Returns whether the table needs no further look.
    bool check_table(const std::vector<pb::Group>& groups, const RangeReports& reports, bool is_steady) {
        bool is_done = true;
        for (const pb::Group& group : groups) {
            const auto known = outcomes_.find(group.id());
            if (known != outcomes_.end() && !known->second.table.empty()) known->second.problem.clear();
            if (group.gone_at_us() != 0 || !reports.contains(group.id())) continue;
            if (!named_.empty()) outcome_of(group.id(), group.name());
            is_done = check_range(group, reports.at(group.id())) && is_done;
        }
        if (!is_steady) return false;
        const RangeCoverage coverage = check_coverage(groups, reports);
        const std::string& name = groups.front().name();
        if (!coverage.repair.groups().empty()) return repair(coverage, name);
        for (const RangeCoverage::Gap& gap : coverage.gaps) {
            if (!is_done) break;  // A range that is still recovering may hold these keys.
            RangeOutcome& outcome = outcome_of(gap.group, name);
            if (is_search_table(name)) {
                note_lost_search_table(&outcome);
                continue;
            }
            str_append(&outcome.problem, outcome.problem.empty() ? "" : "; ", "no surviving replica holds ",
                       words_for(gap.keys),
                       outcome.silent.empty() ? "" : str_cat(" (", outcome.silent, " not responding)"),
                       ". Bring back a node that had them, or restore the table from a backup");
        }
        return is_done;
    }

    void note_lost_search_table(RangeOutcome* outcome) {
        const bool is_shard = is_shard_table(outcome->table);
        const bool has_tasks = outcome->table == kSearchTasksTable;
        if (has_tasks && !FLAGS_force_tables) {
            outcome->problem = "no replica survives. --force discards the results of tasks; no index is affected";
            return;
        }
        if (!has_tasks && (is_shard || !FLAGS_force_tables || !FLAGS_discard_lost_catalog)) {
            outcome->problem = str_cat(
                is_shard ? "no data replica survives" : "no replica survives",
                outcome->silent.empty() ? "" : str_cat(" (", outcome->silent, " not responding)"),
                ". Bring back a node that had one, or ",
                is_shard
                    ? "delete the index, which `sandstore fsck` names, and restore it with `backup restore --index`"
                    : "give up all indices with --discard-lost-catalog and restore them from a backup");
            return;
        }
        pb::Mutation mutation;
        mutation.set_filler(std::string(kSearchMaintenanceMark));
        mutation.mutable_remove_table()->set_name(outcome->table);
        const pb::Status status = status_of_reply(ask_cluster(client_, message_of(std::move(mutation))));
        if (status.code() != pb::STATUS_OK) outcome->problem = words_for(status);
        outcome->adoption = has_tasks
                                ? "discarded"
                                : "discarded; restore the indices with `sandstore backup restore DIR --only=indices`";
        outcome->is_dead = false;
    }

    bool check_range(const pb::Group& group, const pb::RecoveryReport& report) {
        if (report.has_held() || (report.has_majority() && !can_inspect_)) return true;
        const bool is_recovered = outcomes_.contains(group.id()) && !outcomes_.at(group.id()).survivor.empty();
        if (report.has_majority() || is_recovered) {
            if (!FLAGS_force_tables) return true;
            const bool is_over = is_late();
            if (is_over) outcome_of(group.id(), group.name()).problem = "timeout while waiting for its leader";
            return is_over;
        }
        // A split or an adoption that is in progress has no majority for a moment.
        if (!report.starting().empty() && !is_late()) return false;
        RangeOutcome& outcome = outcome_of(group.id(), group.name());
        outcome.is_dead = true;
        outcome.silent = joined_names(report.silent());
        outcome.left = joined_names(report.holders());
        outcome.caveat = caveat_about(report);
        if (!FLAGS_force_tables || is_lost(report)) return true;
        pb::RecoverGroup request;
        request.set_id(group.id());
        request.set_epoch(group.epoch());
        const pb::MutationResult result = ask(request);
        const pb::StatusCode code = result.status().code();
        if (code == pb::STATUS_OK) {
            outcome.survivor = result.groups(0).replicas(0).node();
            renew_deadline();
        } else if (code == pb::STATUS_EEXIST) {
            outcome.is_dead = false;
        } else {
            outcome.problem = words_for(result.status());
            return code != pb::STATUS_EBUSY && code != pb::STATUS_ESTALE;
        }
        return !can_inspect_;
    }

    bool repair(const RangeCoverage& coverage, const std::string& table) {
        RangeOutcome& outcome = outcome_of(coverage.repaired_group, table);
        outcome.is_dead = outcome.is_dead && !outcome.left.empty();
        outcome.adoption =
            str_cat(FLAGS_force_tables ? "corrected" : "would correct", " its record: ", coverage.reason);
        if (!FLAGS_force_tables) return true;
        pb::RecoverGroup request;
        *request.mutable_adopt() = coverage.repair;
        const pb::Status status = ask(request).status();
        if (status.code() != pb::STATUS_OK) outcome.problem = str_cat(coverage.reason, ": ", words_for(status));
        return status.code() != pb::STATUS_OK && status.code() != pb::STATUS_ESTALE;
    }

    // --- Shards without all their documents

    std::string recover_documents() {
        std::vector<pb::Group> shards;
        for (const pb::Group& group : groups_) {
            if (!group.has_shard() || group.gone_at_us() != 0 || offline_.contains(group.name())) continue;
            const auto known = outcomes_.find(group.id());
            const bool has_no_majority =
                known != outcomes_.end() &&
                (!known->second.problem.empty() || (known->second.is_dead && known->second.survivor.empty()));
            if (!has_no_majority && (named_.empty() || named_.contains(group.name()))) shards.push_back(group);
        }
        if (shards.empty() || search_tools() == nullptr) return "";
        std::vector<ShardRecovery> found;
        const ClientStatus status =
            search_tools()->recover_shards(client_.options(), shards, FLAGS_force_tables, &found);
        for (const ShardRecovery& shard : found) {
            RangeOutcome& outcome = outcome_of(shard.group, shard.table);
            outcome.lacks_documents = true;
            outcome.problem = shard.problem;
            outcome.loss = shard.loss;
            (FLAGS_force_tables ? outcome.survivor : outcome.left) = shard.survivor;
        }
        return status.ok() ? "" : str_cat("cannot check the search shards: ", status.text());
    }

    Client client_;
    const pb::RaftConfiguration root_;
    const std::set<std::string> named_;
    std::set<std::string> up_;  // Members.
    std::vector<pb::Group> groups_;
    std::map<std::string, std::vector<pb::Group>> tables_;
    std::vector<OrphanReplica> orphans_;
    std::set<std::string> offline_;  // Tables with replicas that are still set aside.
    bool can_inspect_ = true;
    std::chrono::steady_clock::time_point deadline_;
    RangeOutcomes outcomes_;
};

std::string sentence_for(uint32_t group, const RangeOutcome& outcome) {
    const std::string label = is_search_table(outcome.table) ? table_label(outcome.table) : "table " + outcome.table;
    std::string text = str_cat(outcome.table.empty() ? "" : label + ", ", "group ", group, ": ");
    if (!outcome.problem.empty()) {
        return str_cat(text, "not recovered: ", outcome.problem, outcome.loss.empty() ? "" : "; ", outcome.loss);
    }
    str_append(&text, outcome.adoption);
    if (outcome.lacks_documents) {
        if (!outcome.adoption.empty()) text += "; ";
        if (outcome.survivor.empty()) {
            return str_cat(text, "no data replica has all documents (", outcome.loss, "); would continue on ",
                           outcome.left, " with those that survive on any reachable replica");
        }
        return str_cat(text, "recovered on ", outcome.survivor, ": ",
                       outcome.loss.empty() ? "every document survived on some replica" : outcome.loss);
    }
    if (!outcome.is_dead) {
        return outcome.adoption.empty() ? text + "a majority of its nodes respond; no recovery is needed" : text;
    }
    if (!outcome.adoption.empty()) text += "; ";
    const std::string caveat = outcome.caveat.empty() ? "" : str_cat(" (", outcome.caveat, ")");
    if (!outcome.survivor.empty()) {
        return str_cat(text, "recovered from the replica on ", outcome.survivor, caveat,
                       "; new replicas will be added");
    }
    if (outcome.left.empty()) return str_cat(text, "no majority, and its nodes have not started it yet");
    return str_cat(text, outcome.silent.empty() ? "all nodes respond" : str_cat(outcome.silent, " not responding"),
                   ", and too few have its data; would recover from the replica on ", outcome.left, caveat);
}

void print_json(const RangeOutcomes& outcomes) {
    Json::Value json(Json::arrayValue);
    for (const auto& [group, outcome] : outcomes) {
        Json::Value line(Json::objectValue);
        line["group"] = group;
        line["table"] = outcome.table;
        line["silent"] = outcome.silent;
        line["left"] = outcome.left;
        line["goes_on_with"] = outcome.survivor;
        line["adoption"] = outcome.adoption;
        line["loss"] = outcome.loss;
        line["caveat"] = outcome.caveat;
        line["problem"] = outcome.problem;
        json.append(std::move(line));
    }
    Json::StreamWriterBuilder builder;
    builder["indentation"] = "  ";
    std::printf("%s\n", Json::writeString(builder, json).c_str());
}

constexpr std::string_view kTableRecoveryWarning =
    "\n"
    "Nothing was changed. With --force, acknowledged writes that only the lost nodes stored are lost, and some\n"
    "unacknowledged writes may become committed. If a lost node can be restarted, do that instead.";

}  // namespace

int cluster_recover_tables(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, recover_tables_spec());
    if (parsed.exit_code) return finish(parsed);
    const auto fail = [](const std::string& why) {
        std::fprintf(stderr, "sandstore cluster recover-tables: %s\n", why.c_str());
        return 1;
    };
    ClusterOperator cluster(servers_from_flags(), client_options_from_flags().timeout_us, [](const std::string&) {});
    if (const std::string problem = cluster.look_with_leader(); !problem.empty()) return fail(problem);
    TableRecovery recovery(cluster.status(), {parsed.positionals.begin(), parsed.positionals.end()});
    std::optional<CommandRecord> record;
    if (FLAGS_force_tables) {
        record.emplace(servers_from_flags(), "recover-tables", "`sandstore cluster recover-tables --force`",
                       "If it is no longer running, run it again.");
    }
    const std::string problem = recovery.run();
    if (record && (problem.empty() || recovery.outcomes().empty())) record->finish();
    const RangeOutcomes& outcomes = recovery.outcomes();
    if (!problem.empty() && outcomes.empty()) return fail(problem);
    if (FLAGS_json) {
        print_json(outcomes);
    } else {
        for (const auto& [group, outcome] : outcomes) std::puts(with_index_names(sentence_for(group, outcome)).c_str());
        if (outcomes.empty()) std::puts("all tables have a majority of their nodes");
        if (!outcomes.empty() && !FLAGS_force_tables) std::puts(std::string(kTableRecoveryWarning).c_str());
        const auto is_bucket = [](const auto& entry) { return is_object_table(entry.second.table); };
        if (FLAGS_force_tables && std::ranges::any_of(outcomes, is_bucket)) {
            std::puts("Run `sandstore fsck` to find objects whose content is lost.");
        }
        const auto is_search = [](const auto& entry) { return is_search_table(entry.second.table); };
        if (FLAGS_force_tables && std::ranges::any_of(outcomes, is_search)) {
            std::puts("Run `sandstore fsck` to compare the search indices with their shards.");
        }
    }
    if (!problem.empty()) return fail(problem);
    // A dry run that finds something has done its job.
    const auto is_solved = [](const auto& entry) { return entry.second.problem.empty(); };
    return !FLAGS_force_tables || std::ranges::all_of(outcomes, is_solved) ? 0 : 1;
}

}  // namespace sandstore

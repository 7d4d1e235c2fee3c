#include "apps/cluster/table_recovery.h"

#include <algorithm>
#include <utility>

#include "actors/objects/object_keys.h"
#include "actors/root/group_table.h"
#include "actors/table/search_maintenance.h"
#include "actors/table/search_tables.h"
#include "apps/cluster/range_adoption.h"
#include "client/calls.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kRecoveryPauseUs = 200'000;
constexpr uint64_t kDryRunWaitUs = 10'000'000;  // For nodes that are starting their replicas.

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
    TableRecovery(RecoveryCluster& cluster, const TableRecoveryOptions& options, RangeOutcomes* outcomes)
        : cluster_(cluster),
          options_(options),
          root_(options.root),
          named_(options.tables),
          up_(options.up),
          outcomes_(*outcomes) {}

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
        for (renew_deadline(); !open.empty(); cluster_.pause(kRecoveryPauseUs)) {
            const bool was_late = is_late();  // Then this round reports what it would otherwise wait for.
            if (problem = check_tables(&open); !problem.empty()) return problem;
            if (open.empty()) break;
            if (was_late && is_late()) return str_cat("timeout: not finished with ", joined_names(open), "; try again");
        }
        return recover_documents();
    }

 private:
    void renew_deadline() {
        deadline_us_ = cluster_.now_us() + std::min(options_.timeout_us, options_.force ? UINT64_MAX : kDryRunWaitUs);
    }
    bool is_late() const { return cluster_.now_us() >= deadline_us_; }

    pb::MutationResult ask(const pb::RecoverGroup& request) {
        pb::Mutation mutation;
        *mutation.mutable_recover_group() = request;
        const Message reply = cluster_.ask(message_of(std::move(mutation)));
        pb::MutationResult result = reply->mutation_result();
        if (!reply->has_mutation_result()) *result.mutable_status() = reply->request_failed().status();
        return result;
    }

    pb::MutationResult ask_until_free(const pb::RecoverGroup& request) {
        for (uint64_t waited_us = 0;; waited_us += kRecoveryPauseUs) {
            pb::MutationResult result = ask(request);
            if (result.status().code() != pb::STATUS_EBUSY || waited_us >= options_.timeout_us) return result;
            cluster_.pause(kRecoveryPauseUs);
        }
    }

    std::string list_tables() {
        Result<std::vector<pb::Group>> groups = cluster_.list_groups();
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
        const pb::Status status = options_.force ? carry_out(adoption) : pb::Status();
        const bool is_adopted = options_.force && status.code() == pb::STATUS_OK;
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
        for (const pb::SetAsideRequest& release : releases_of(adoption, index)) {
            pb::RecoverGroup request;
            *request.mutable_set_aside() = release;
            const pb::Status status = ask_until_free(request).status();
            if (status.code() != pb::STATUS_OK)
                return make_status(status.code(), str_cat(release.node(), ": ", words_for(status)));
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
        cluster_.ask(message_of(std::move(mutation)));
    }

    // A bucket that was created in the lost part of the log has lost its directory, and could take no large object.
    pb::Status make_blob_directory(const std::string& table) {
        if (!is_bucket_table(table)) return {};
        for (const std::string& path : {std::string(kBlobsDirectory), blob_directory(table)}) {
            const ClientStatus made = cluster_.make_blob_directory(path);
            if (!made.ok()) return make_status(made.code, str_cat("cannot create ", path, ": ", made.text()));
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
        if (has_tasks && !options_.force) {
            outcome->problem = "no replica survives. --force discards the results of tasks; no index is affected";
            return;
        }
        if (!has_tasks && (is_shard || !options_.force || !options_.discards_lost_catalog)) {
            outcome->problem = str_cat(
                is_shard ? "no data replica survives" : "no replica survives",
                outcome->silent.empty() ? "" : str_cat(" (", outcome->silent, " not responding)"),
                ". Bring back a node that had one, or ",
                is_shard
                    ? "delete the index, which `sandstore fsck` names, and restore it with `backup restore --index`"
                    : "give up all indices with --discard-lost-catalog and restore them from a backup");
            return;
        }
        SANDSTORE_CHECK(options_.force && !is_shard && !offline_.contains(outcome->table), "table=", outcome->table);
        pb::Mutation mutation;
        mutation.set_filler(std::string(kSearchMaintenanceMark));
        mutation.mutable_remove_table()->set_name(outcome->table);
        const pb::Status status = status_of_reply(cluster_.ask(message_of(std::move(mutation))));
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
            if (!options_.force) return true;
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
        if (!options_.force || is_lost(report)) return true;
        // This deletes all replicas but one, and one that is still set aside has not been compared with the others.
        SANDSTORE_CHECK(!offline_.contains(group.name()), "table ", group.name(), " has replicas that are set aside");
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
        outcome.adoption = str_cat(options_.force ? "corrected" : "would correct", " its record: ", coverage.reason);
        if (!options_.force) return true;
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
        if (shards.empty()) return "";
        std::vector<ShardRecovery> found;
        const ClientStatus status = cluster_.recover_shards(shards, options_.force, &found);
        for (const ShardRecovery& shard : found) {
            RangeOutcome& outcome = outcome_of(shard.group, shard.table);
            outcome.lacks_documents = true;
            outcome.problem = shard.problem;
            outcome.loss = shard.loss;
            (options_.force ? outcome.survivor : outcome.left) = shard.survivor;
        }
        return status.ok() ? "" : str_cat("cannot check the search shards: ", status.text());
    }

    RecoveryCluster& cluster_;
    const TableRecoveryOptions& options_;
    const pb::RaftConfiguration& root_;
    const std::set<std::string>& named_;
    const std::set<std::string>& up_;
    RangeOutcomes& outcomes_;
    std::vector<pb::Group> groups_;
    std::map<std::string, std::vector<pb::Group>> tables_;
    std::vector<OrphanReplica> orphans_;
    std::set<std::string> offline_;  // Tables with replicas that are still set aside.
    bool can_inspect_ = true;
    uint64_t deadline_us_ = 0;
};

}  // namespace

std::string recover_tables(RecoveryCluster& cluster, const TableRecoveryOptions& options, RangeOutcomes* outcomes) {
    return TableRecovery(cluster, options, outcomes).run();
}

}  // namespace sandstore

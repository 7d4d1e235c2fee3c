// fsck's check of search: the catalog against the shard tables, and each shard's data replicas against each other.
#include <algorithm>
#include <set>

#include "actors/table/search_tables.h"
#include "apps/search_tools/search_connection.h"
#include "apps/search_tools/tools.h"
#include "runtime/one_line.h"
#include "search/base/values.h"
#include "services/search/catalog/shard_tables.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kVerifyPatienceUs = 4'000'000;  // Outlasts an election or a restart.
constexpr uint64_t kVerifyPauseUs = 250'000;

using ShardGroups = std::map<std::string, pb::Group>;  // By the table's name.

std::string restore_advice(const std::string& index) {
    return str_cat(
        "run `sandstore backup restore DIR --index=", one_line(index),
        " --as=NEW` with a backup from before the damage (--backup=ID), and check it before you delete the index");
}

class IndexCheck {
 public:
    IndexCheck(const ClientOptions& options, IndexReport* report) : connection_(options), report_(*report) {}

    // An index gets its tables before it appears and loses them after it is deleted. So a table that exists before and
    // after a reading of the catalog must be known to it, and an index that exists before and after a listing of the
    // tables must have them all.
    void run(bool drops_orphans) {
        const ShardGroups tables_before = list_shards();
        const CatalogPointer catalog = connection_.read_catalog();
        const ShardGroups tables = list_shards();
        std::vector<std::string> orphans = find_orphans(*catalog, tables_before, tables);
        if (drops_orphans) {
            report_.dropped_shards = orphans.size();
            connection_.wait(remove_shard_tables(connection_.router(), std::exchange(orphans, {})));
        }
        for (const std::string& table : orphans) report_orphan(tables.at(table));
        for (const auto& entry : catalog->metadata.indices()) check_index(*entry.second, tables);
    }

 private:
    ShardGroups list_shards() {
        ShardGroups shards;
        for (pb::Group& group : connection_.wait(connection_.router().groups(""))) {
            if (is_shard_table(group.name()) && group.gone_at_us() == 0) shards[group.name()].Swap(&group);
        }
        return shards;
    }

    static std::vector<std::string> find_orphans(const CatalogState& catalog, const ShardGroups& before,
                                                 const ShardGroups& after) {
        std::set<std::string_view> uuids;
        for (const auto& entry : catalog.metadata.indices()) uuids.insert(entry.second->uuid);
        for (const auto& entry : catalog.creating) uuids.insert(entry.second->uuid);
        for (const auto& [uuid, task] : catalog.tasks) {
            if (task.kind == ShardTask::Kind::kRemove) uuids.insert(uuid);
        }
        std::vector<std::string> orphans;
        for (const auto& [table, group] : after) {
            if (before.contains(table) && !uuids.contains(index_uuid_of(table))) orphans.push_back(table);
        }
        return orphans;
    }

    void report_orphan(const pb::Group& group) {
        const std::string& table = group.name();
        const auto shard = static_cast<uint32_t>(parse_int64(table.substr(table.rfind(':') + 1)).value_or(0));
        report_.findings.push_back(
            {"orphaned", std::string(index_uuid_of(table)), shard, data_nodes_of(group),
             "the search catalog has no index with this UUID",
             "Restore the index from a backup, then free the space with `sandstore fsck --drop-orphaned-shards`"});
    }

    void check_index(const IndexDefinition& index, const ShardGroups& tables) {
        const size_t findings_before = report_.findings.size();
        const size_t unchecked_before = report_.unchecked.size();
        for (uint32_t shard = 0; shard < index.settings().shards; ++shard) {
            const std::string table = shard_table(index.uuid, shard);
            if (const auto group = tables.find(table); group != tables.end()) {
                judge(index.name, shard, group->second.id(), verify(group->second));
            } else {
                report_.findings.push_back({"missing",
                                            index.name,
                                            shard,
                                            {},
                                            str_cat("its table ", table, " is missing"),
                                            "Run `sandstore cluster recover-tables`. If that does not find it, " +
                                                restore_advice(index.name)});
            }
        }
        if (report_.findings.size() > findings_before || report_.unchecked.size() > unchecked_before) {
            const IndexPointer latest = connection_.read_catalog()->metadata.find(index.name);
            if (!latest || latest->uuid != index.uuid) {
                report_.findings.resize(findings_before);
                report_.unchecked.resize(unchecked_before);
                return;
            }
        }
        ++report_.indices;
        report_.shards += index.settings().shards;
    }

    // Asks all data replicas at once. Those of running nodes that cannot answer yet are asked again.
    std::vector<ReplicaAnswer> verify(pb::Group group) {
        cluster::Router& router = connection_.router();
        const uint64_t until_us = router.now_us() + patience_us_;
        std::vector<ReplicaAnswer> answers;
        while (true) {
            std::vector<Task<ReplicaAnswer>> calls;
            for (const std::string& node : data_nodes_of(group)) {
                if (std::ranges::count(answers, node, &ReplicaAnswer::node) > 0) continue;
                calls.push_back(connection_.ask_replica(group.id(), node, ShardRequest::Kind::kVerify, ""));
            }
            for (Task<ReplicaAnswer>& call : calls) answers.push_back(connection_.wait(std::move(call)));
            const auto may_change = [](const ReplicaAnswer& answer) {
                return answer.is_node_up && answer.outcome == ReplicaAnswer::Outcome::kUnavailable;
            };
            if (std::ranges::none_of(answers, may_change)) return answers;
            if (router.now_us() >= until_us) {
                patience_us_ = 0;  // An outage usually affects many shards, and has been waited for once.
                return answers;
            }
            connection_.pause(kVerifyPauseUs);
            const std::vector<pb::Group> latest = connection_.wait(router.groups(group.name()));
            if (latest.empty()) return answers;
            group = latest.front();
            std::erase_if(answers, may_change);
        }
    }

    void judge(const std::string& index, uint32_t shard, uint32_t group, const std::vector<ReplicaAnswer>& answers) {
        using Outcome = ReplicaAnswer::Outcome;
        const bool has_intact = std::ranges::count(answers, Outcome::kOk, &ReplicaAnswer::outcome) > 0;
        const bool has_silent = std::ranges::count(answers, Outcome::kUnavailable, &ReplicaAnswer::outcome) > 0;
        const std::string recovery_advice =
            "`sandstore cluster recover-tables --force` continues with the documents that survive. Or " +
            restore_advice(index);
        const std::string rebuild_advice =
            has_intact ? "It is being rebuilt from another replica; run fsck again when /health passes"
            : has_silent
                ? "Bring back a node with another replica. If none is left, " + recovery_advice
                : "No replica is intact, so they repair each other. If fsck finds this again, " + recovery_advice;
        IndexFinding unavailable{"unavailable", index, shard, {}, "", ""};
        std::map<uint64_t, std::pair<std::string, VerifyReply>> first_at;  // By sequence number.
        for (const ReplicaAnswer& answer : answers) {
            const std::string why = str_cat(answer.node, ": ", answer.text);
            if (answer.outcome == Outcome::kDamaged) {
                report_.findings.push_back({"damaged", index, shard, {answer.node}, why, rebuild_advice});
            } else if (answer.outcome == Outcome::kUnavailable && has_intact) {
                report_.unchecked.push_back(str_cat("shard ", shard, " of index ", index, " was not checked on ", why));
            } else if (answer.outcome == Outcome::kUnavailable) {
                unavailable.nodes.push_back(answer.node);
                str_append(&unavailable.detail, unavailable.detail.empty() ? "" : "; ", why);
            } else {
                const VerifyReply reply = VerifyReply::decode(answer.text);
                const auto& [node, first] = first_at.try_emplace(reply.next_seq_no, answer.node, reply).first->second;
                if (first.documents == reply.documents && first.hash == reply.hash) continue;
                report_.findings.push_back(
                    {"diverged",
                     index,
                     shard,
                     {node, answer.node},
                     str_cat("after ", reply.next_seq_no, " writes, ", node, " and ", answer.node,
                             " have different documents (", first.documents, " and ", reply.documents, ")"),
                     str_cat("Stop the node whose replica is wrong, move group-", group,
                             "/index out of its data directory, and start it to have the replica rebuilt")});
            }
        }
        if (!answers.empty() && unavailable.nodes.empty()) return;
        if (answers.empty()) unavailable.detail = "it has no data replica";
        unavailable.remedy =
            "Start its nodes. If they are permanently lost, run `sandstore cluster recover-tables`, or " +
            restore_advice(index);
        report_.findings.push_back(std::move(unavailable));
    }

    SearchConnection connection_;
    IndexReport& report_;
    uint64_t patience_us_ = kVerifyPatienceUs;
};

}  // namespace

IndexReport check_indices(const ClientOptions& options, bool drops_orphans) {
    IndexReport report;
    const ClientStatus status = catch_search_errors([&] {
        IndexCheck(options, &report).run(drops_orphans);
        return ClientStatus();
    });
    if (status.code == pb::STATUS_EACCES && !drops_orphans) {
        report.is_denied = true;
    } else if (!status.ok()) {
        report.unchecked.push_back(str_cat("search indices were not checked: ", status.message));
    }
    return report;
}

}  // namespace sandstore::search

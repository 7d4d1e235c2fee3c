#include "apps/fsck/page_check.h"

#include <cstdio>
#include <deque>

#include "apps/backup/namespace_export.h"
#include "apps/salvage/table_salvage.h"
#include "client/table.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/standby.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

struct CheckedReplica {
    const pb::Group* group = nullptr;
    std::string node;
    pb::CheckPages result = {};

    pb::StatusCode code() const { return result.status().code(); }
};

void read_all_pages(RunningCluster& cluster, std::vector<CheckedReplica*> pending) {
    constexpr size_t kConcurrentChecks = 8;
    while (!pending.empty()) {
        std::vector<CheckedReplica*> asked;
        std::vector<FsckCluster::Question> questions;
        for (; !pending.empty() && asked.size() < kConcurrentChecks; pending.pop_back()) {
            const CheckedReplica& replica = *asked.emplace_back(pending.back());
            pb::CheckPages request;
            request.set_offset(replica.code() == pb::STATUS_OK ? replica.result.offset() : 0);
            questions.push_back({replica.node, message_of(request), replica.group->id()});
        }
        const std::vector<Message> answers = cluster.ask(std::move(questions));
        for (size_t i = 0; i < asked.size(); ++i) {
            asked[i]->result = answers[i]->check_pages();
            // A replica that is being created, moved or deleted may not exist.
            const pb::Status& failure = answers[i]->request_failed().status();
            if (answers[i]->has_request_failed() && !has_reason(failure, pb::Status::NO_SUCH_ACTOR))
                *asked[i]->result.mutable_status() = failure;
            if (asked[i]->code() == pb::STATUS_OK && asked[i]->result.offset() != 0) pending.push_back(asked[i]);
        }
    }
}

void wait_for_rebuild(RunningCluster& cluster, CheckedReplica* replica) {
    constexpr uint64_t kPollUs = 500'000;
    constexpr uint64_t kStartUs = 60'000'000;
    constexpr uint64_t kSlowestUsPerByte = 1;
    std::fputs(str_cat("sandstore fsck: ", label_of(*replica->group), " is damaged on ", replica->node,
                       "; rebuilding it from another replica\n")
                   .c_str(),
               stderr);
    const uint64_t deadline_us = cluster.now_us() + kStartUs + replica->result.bytes() * kSlowestUsPerByte;
    while (replica->code() == pb::STATUS_CORRUPTED && cluster.now_us() < deadline_us) {
        read_all_pages(cluster, {replica});
        cluster.pause(kPollUs);
    }
}

// Only a leader sends snapshots, and a standby cannot lead without a vote.
std::string remedy_for_only_replica(const pb::Group& group) {
    if (!group.has_standby()) return "to give up the damaged part, stop the node and run `sandstore salvage`";
    return str_cat("to rebuild it from the standby's copy, run `sandstore cluster promote ", group.standby().node(),
                   "`");
}

void add_losses(ClientOptions options, const pb::Group& group, PageReport* report) {
    constexpr size_t kLossesMax = 100'000;
    const auto add = [report](const std::string& name, const std::string& reason) {
        if (report->lost.size() == kLossesMax) throw ClientStatus(pb::STATUS_EIO, "there are more than 100,000");
        report->lost[name] = reason;
    };
    Client client(std::move(options));
    const ClientStatus status =
        with_exported_pages(client, [&](DamagedPages& pages) { name_losses(pages, group, add); });
    if (!status.ok())
        report->unchecked.push_back(str_cat("cannot name the losses of ", label_of(group), ": ", status.text(),
                                            "; `sandstore scrub` names them on the node"));
}

}  // namespace

std::string label_of(const pb::Group& group) {
    return group.id() == 0 ? "file metadata" : str_cat("Raft group ", group.id(), " of table ", one_line(group.name()));
}

void name_losses(DamagedPages& pages, const pb::Group& group, const OnLoss& on_loss) {
    if (group.id() != 0) return TableSalvage(pages, group, on_loss).for_each_row([](const auto&...) {});
    ExportedNamespace rest;
    salvage_namespace(pages, &rest, on_loss);
}

void print_loss(const std::string& name, const std::string& reason) {
    std::puts(one_line(str_cat(name, ": ", reason)).c_str());
}

PageReport check_pages(Client& client, RunningCluster& cluster, const std::map<std::string, std::string>& silent,
                       bool repair) {
    PageReport report;
    if (cluster.feature_level() < feature::kPageChecks) return report;
    Table::NodeAddresses addresses;
    const Result<std::vector<pb::Group>> listed = Table::list(client, &addresses);
    if (!listed.ok() && listed.code() != pb::STATUS_EACCES)
        report.unchecked.push_back("the pages of tables were not checked: " + listed.text());
    std::vector<pb::Group> groups = listed.ok() ? *listed : std::vector<pb::Group>();
    pb::Group& root = groups.emplace_back();
    for (const std::string& node : cluster.members()) root.add_replicas()->set_node(node);
    std::deque<CheckedReplica> replicas;
    std::vector<CheckedReplica*> all;
    for (const pb::Group& group : groups) {
        for (const pb::GroupReplica& replica : replicas_and_standby(group)) {
            const bool is_new_or_leaving = replica.phase() == pb::GroupReplica::COMES ||
                                           replica.phase() == pb::GroupReplica::STANDBY_COMES ||
                                           replica.phase() == pb::GroupReplica::STANDBY_GOES;
            if (!group.begins() && group.gone_at_us() == 0 && !is_new_or_leaving && !silent.contains(replica.node()))
                all.push_back(&replicas.emplace_back(CheckedReplica{&group, replica.node()}));
        }
    }
    read_all_pages(cluster, all);
    for (CheckedReplica& replica : replicas) {
        const pb::Group& group = *replica.group;
        const auto is_source = [&](const CheckedReplica& other) {
            return other.group == &group && other.code() == pb::STATUS_OK && other.node != group.standby().node();
        };
        if (repair && replica.code() == pb::STATUS_CORRUPTED && std::ranges::any_of(replicas, is_source))
            wait_for_rebuild(cluster, &replica);
        const std::string& why = replica.result.status().message();
        if (replica.code() == pb::STATUS_OK) {
            report.bytes += replica.result.bytes();
        } else if (replica.code() != pb::STATUS_CORRUPTED) {
            report.unchecked.push_back(str_cat(label_of(group), " was not checked on ", replica.node, ": ", why));
        } else {
            const bool is_alone = group.replicas_size() == 1 && replica.node != group.standby().node();
            report.damaged.emplace(
                std::pair(group.id(), replica.node),
                str_cat(label_of(group), ": damaged on ", replica.node, " (", why, "); ",
                        is_alone ? remedy_for_only_replica(group) : "it will be rebuilt from an intact replica"));
            if (is_alone && !group.has_standby())
                add_losses(group.id() == 0 ? client.options() : Table::options_for(client, group, addresses), group,
                           &report);
        }
    }
    return report;
}

}  // namespace sandstore

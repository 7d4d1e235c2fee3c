#include "services/status/status_json.h"

#include <json/json.h>

#include <algorithm>
#include <map>

#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"
#include "services/status/feed_status.h"
#include "services/status/health.h"
#include "services/status/host_checks.h"
#include "services/status/last_backup.h"
#include "services/status/maintenance.h"
#include "services/status/problems.h"
#include "services/status/readiness.h"
#include "services/status/restart_check.h"
#include "services/status/standby_status.h"

namespace sandstore {
namespace {

Json::Value number(uint64_t value) {
    return Json::Value(static_cast<Json::UInt64>(value));
}

Json::Value names(const google::protobuf::RepeatedPtrField<std::string>& list) {
    Json::Value json(Json::arrayValue);
    for (const std::string& name : list) json.append(name);
    return json;
}

// Programs and logs from before there were levels say nothing.
uint32_t level_of(uint32_t said) {
    return std::max(said, 1u);
}

Json::Value peer_json(const pb::RaftPeerStatus& peer) {
    Json::Value json(Json::objectValue);
    json["id"] = peer.node_id();
    json["state"] = std::string(peer_state_name(peer.state()));
    json["learner"] = peer.learner();
    json["forgot"] = peer.forgot();
    json["reachable"] = peer.reachable();
    json["match_index"] = number(peer.match_index());
    json["next_index"] = number(peer.next_index());
    if (peer.owed_index() != 0) json["owed_index"] = number(peer.owed_index());
    if (peer.state() == pb::RaftPeerStatus::SNAPSHOT) {
        json["snapshot_bytes"] = number(peer.snapshot_bytes());
        json["snapshot_sent_bytes"] = number(peer.snapshot_sent_bytes());
    }
    return json;
}

Json::Value configuration_json(const pb::RaftStatus& raft) {
    Json::Value json(Json::objectValue);
    json["index"] = number(raft.configuration_index());
    json["voters"] = names(raft.configuration().voters());
    json["learners"] = names(raft.configuration().learners());
    json["hosts"] = names(raft.configuration().hosts());
    json["old_voters"] = names(raft.configuration().old_voters());
    json["leaving"] = names(raft.configuration().leaving());
    json["candidates"] = names(raft.configuration().candidates());
    const PoolSizes expected = expected_nodes(raft.configuration());
    json["expected_voters"] = pool_size(expected, kVoterPool);
    json["expected_data_nodes"] = pool_size(expected, kDataPool);
    json["joint"] = !raft.configuration().old_voters().empty();
    json["feature_level"] = level_of(raft.configuration().feature_level());
    json["founding"] = raft.configuration().founding();
    json["recovered"] = names(raft.configuration().recovered());
    json["starts"] = Json::Value(Json::objectValue);
    for (const pb::RaftStorage& known : raft.configuration().storages()) {
        if (known.start() == 0) continue;
        // As in identity.json.
        json["starts"][known.id()] = str_format("%016llx", static_cast<unsigned long long>(known.start()));
    }
    return json;
}

Json::Value figures_json(const pb::NodeFigures& figures) {
    const auto rate = [&](uint64_t count) {
        return number(figures.interval_us() == 0 ? 0 : count * 1'000'000 / figures.interval_us());
    };
    Json::Value json(Json::objectValue);
    json["requests_per_second"] = rate(figures.requests());
    json["mutations_per_second"] = rate(figures.mutations());
    json["mutation_p50_us"] = number(figures.mutation_p50_us());
    json["mutation_p99_us"] = number(figures.mutation_p99_us());
    json["syncs_per_second"] = rate(figures.syncs());
    json["sync_p50_us"] = number(figures.sync_p50_us());
    json["sync_p99_us"] = number(figures.sync_p99_us());
    json["received_bytes_per_second"] = rate(figures.received_bytes());
    json["sent_bytes_per_second"] = rate(figures.sent_bytes());
    json["messages_per_second"] = rate(figures.messages());
    json["loop_delay_us"] = number(figures.loop_delay_us());
    json["chunks_missing"] = number(figures.chunks_missing());
    json["chunks_repaired"] = number(figures.chunks_repaired());
    json["chunks_collected"] = number(figures.chunks_collected());
    json["etcd"] = figures.etcd() == pb::NodeFigures::ANSWERS ? "answers"
                   : figures.etcd() == pb::NodeFigures::LOST  ? "lost"
                                                              : "not used";
    return json;
}

Json::Value verdict_json(const Verdict& verdict) {
    Json::Value json(Json::objectValue);
    json["yes"] = verdict.yes;
    json["why"] = verdict.why;
    return json;
}

// An estimate; null: there is none, since nothing is copied.
Json::Value seconds_json(uint64_t bytes, uint64_t bytes_per_s) {
    if (bytes == 0) return number(0);
    return bytes_per_s == 0 ? Json::Value() : number(bytes / bytes_per_s + 1);
}

Json::Value copies_json(const pb::ClusterStatus& status, const pb::NodeStatus& leader) {
    const pb::CopiesReport& report = leader.copies_report();
    const uint32_t data_nodes = pool_size(expected_nodes(leader.raft().configuration()), kDataPool);
    Json::Value json(Json::objectValue);
    json["rounds"] = number(report.rounds());
    json["current"] = report.current();
    json["estimated"] = report.estimated();
    json["chunks"] = number(report.chunks());
    json["promised"] = std::max(report.copies(), report.rounds() == 0 ? 0 : std::min(leader.copies(), data_nodes));
    json["fewer"] = number(std::max(report.fewer(), under_replicated_chunks(status)));
    json["none"] = number(report.none());
    json["exposed_chunks"] = number(report.exposed_chunks());
    json["exposed_stripes"] = number(report.exposed_stripes());
    json["problem"] = report.problem();
    json["to_make"] = number(report.copies_to_make());
    json["bytes_to_copy"] = number(report.bytes_to_copy());
    json["copied_bytes"] = number(report.copied_bytes());
    json["copied_bytes_per_second"] = number(report.copied_bytes_per_s());
    json["seconds_left"] = seconds_json(report.bytes_to_copy(), report.copied_bytes_per_s());
    json["jobs"] = Json::Value(Json::arrayValue);
    for (const pb::JobProgress& progress : report.jobs()) {
        Json::Value job(Json::objectValue);
        job["id"] = number(progress.job().id());
        job["kind"] = progress.job().kind() == pb::JOB_REBALANCE ? "rebalance" : "unknown";
        job["moved_bytes"] = number(progress.moved_bytes());
        job["left_bytes"] = number(progress.left_bytes());
        job["seconds_left"] = seconds_json(progress.left_bytes(), report.copied_bytes_per_s());
        json["jobs"].append(std::move(job));
    }
    json["nodes"] = Json::Value(Json::arrayValue);
    for (const pb::CopiesReport::Node& node : report.nodes()) {
        Json::Value line(Json::objectValue);
        line["id"] = node.node_id();
        line["counted"] = node.counted();
        line["places"] = number(node.places());
        line["last"] = number(node.last());
        json["nodes"].append(std::move(line));
    }
    return json;
}

Json::Value finding_json(const pb::GroupsReport::Finding& finding) {
    Json::Value json(Json::objectValue);
    json["count"] = number(finding.count());
    Json::Value& examples = json["examples"] = Json::Value(Json::arrayValue);
    for (const pb::GroupsReport::Range& range : finding.examples()) {
        Json::Value& line = examples.append(Json::objectValue);
        line["group"] = range.group();
        line["of"] = range.table();
        line["why"] = range.why();
    }
    return json;
}

Json::Value ranges_json(const pb::ClusterStatus& status) {
    const pb::GroupsReport& report = status.groups();
    Json::Value json(Json::objectValue);
    json["count"] = number(report.ranges());
    json["with_node_down"] = number(report.with_node_down());
    json["unavailable"] = finding_json(report.unavailable());
    json["refusing_writes"] = finding_json(report.refusing_writes());
    json["under_replicated"] = finding_json(report.under_replicated());
    json["under_replicated"]["count"] = number(under_replicated_ranges(status));
    json["exposed"] = finding_json(report.exposed());
    json["shards"] = number(report.shards());
    json["single_copy"] = finding_json(report.single_copy());
    return json;
}

Json::Value disks_json(const pb::ChunkStats& chunks) {
    Json::Value json(Json::arrayValue);
    for (const pb::ChunkDiskStats& disk : chunks.disks()) {
        Json::Value line(Json::objectValue);
        line["directory"] = disk.directory();
        line["chunks"] = number(disk.chunk_count());
        line["chunk_bytes"] = number(disk.chunk_bytes());
        line["total_bytes"] = number(disk.total_bytes());
        line["free_bytes"] = number(disk.free_bytes());
        line["problem"] = disk.problem();
        json.append(std::move(line));
    }
    return json;
}

Json::Value scrub_json(const pb::ScrubState& scrub) {
    Json::Value json(Json::objectValue);
    json["passes"] = number(scrub.passes());
    json["last_ended_at_ms"] = scrub.ended_wall_us() == 0 ? Json::Value() : number(scrub.ended_wall_us() / 1'000);
    json["damaged"] = number(scrub.damaged());
    json["checked_bytes"] = number(scrub.checked_bytes());
    json["total_bytes"] = number(scrub.total_bytes());
    return json;
}

Json::Value disk_account_json(const pb::DiskAccount& account) {
    Json::Value json(Json::objectValue);
    json["total_bytes"] = number(account.total_bytes());
    json["free_bytes"] = number(account.free_bytes());
    json["delete_reserve_bytes"] = number(account.delete_reserve_bytes());
    json["reserved_bytes"] = number(account.reserved_bytes());
    json["waste_limit_bytes"] = number(account.waste_bytes_max());
    for (const pb::DiskUse& use : account.uses()) json["used_bytes"][use.use()] = number(use.bytes());
    return json;
}

Json::Value memory_account_json(const pb::MemoryAccountStatus& account) {
    const auto usage = [](const auto& of) {
        Json::Value json(Json::objectValue);
        json["used_bytes"] = number(of.used_bytes());
        json["limit_bytes"] = number(of.limit_bytes());
        return json;
    };
    Json::Value json = usage(account);
    json["shares"] = Json::Value(Json::arrayValue);
    for (const pb::MemoryAccountStatus::Share& share : account.shares()) {
        Json::Value line = usage(share);
        line["use"] = share.use();
        json["shares"].append(std::move(line));
    }
    return json;
}

Json::Value node_json(const pb::NodeStatus& node) {
    Json::Value json(Json::objectValue);
    json["id"] = node.id();
    json["address"] = node.address();
    json["http_address"] = node.http_address();
    json["zone"] = node.zone();
    json["rack"] = node.rack();
    json["host"] = node.host();
    json["drive"] = node.drive();
    json["metadata_drive"] = node.node_profile().metadata_drive();
    json["roles"] = roles_text(node.node_profile());
    json["storage_tier"] = node.node_profile().tier();
    json["max_shards"] = node.node_profile().max_shards();
    json["shards"] = node.groups().shards();
    json["witnesses"] = node.groups().witnesses();
    json["role"] = std::string(role_name(node));
    json["up"] = node.up();
    json["slow"] = node.slow();
    json["term"] = number(node.raft().term());
    json["commit_index"] = number(node.raft().commit_index());
    json["applied_index"] = number(node.raft().applied_index());
    json["last_index"] = number(node.raft().last_index());
    json["chunks"] = number(node.chunks().chunk_count());
    json["chunk_bytes"] = number(node.chunks().chunk_bytes());
    json["groups_hosted"] = node.groups().hosted();
    json["groups_led"] = node.groups().led_size();
    json["volumes"] = node.chunks().volumes();
    json["garbage_bytes"] = number(node.chunks().garbage_bytes());
    if (!node.chunks().disks().empty()) json["disks"] = disks_json(node.chunks());
    json["scrub"] = node.chunks().has_scrub() ? scrub_json(node.chunks().scrub()) : Json::Value();
    json["disk_free_bytes"] = number(node.chunks().disk_free_bytes());
    json["version"] = node.version();
    json["commit"] = node.commit();
    json["profile"] = node.profile();
    json["disk_total_bytes"] = number(node.chunks().disk_total_bytes());
    json["copies"] = node.copies();
    json["figures"] = node.has_figures() ? figures_json(node.figures()) : Json::Value();
    json["uptime_seconds"] = number(node.uptime_us() / 1'000'000);
    json["detail"] = node.detail();
    const std::string why_not = not_ready(node);
    json["ready"] = why_not.empty();
    json["not_ready"] = why_not;
    json["first_index"] = number(node.raft().first_index());
    json["snapshot_index"] = number(node.raft().snapshot_index());
    json["disk_full"] = node.raft().disk_full() || !node.groups().replicas().disk_full().empty();
    json["state_memory_bytes"] = number(node.memory().used_bytes());
    json["state_memory_limit_bytes"] = number(node.memory().limit_bytes());
    json["memory_full"] = node.memory().full();
    json["memory"] = node.memory().has_account() ? memory_account_json(node.memory().account()) : Json::Value();
    json["disk"] = node.has_disk() ? disk_account_json(node.disk()) : Json::Value();
    json["disk_slow"] = node.raft().disk_slow();
    json["repair_problem"] = node.repair().problem();
    json["deletions_stopped"] = node.repair().deletions_stopped();
    json["removed"] = node.raft().removed();
    json["transferring_to"] = node.raft().transferring_to();
    json["election_priority"] = node.raft().election_priority();
    json["feature_level"] = node.has_raft() ? level_of(node.raft().feature_level()) : 0;
    if (!node.raft().peers().empty()) {
        json["peers"] = Json::Value(Json::arrayValue);
        for (const pb::RaftPeerStatus& peer : node.raft().peers()) json["peers"].append(peer_json(peer));
    }
    if (node.state_hash_index() != 0) {
        // Text: JSON readers lose digits of large numbers.
        json["state_hash"] = str_format("%016llx", static_cast<unsigned long long>(node.state_hash()));
        json["state_hash_index"] = number(node.state_hash_index());
    }
    return json;
}

}  // namespace

std::string_view role_name(const pb::NodeStatus& node) {
    if (!node.up() || !node.has_raft()) return "unknown";
    const pb::RaftStatus& raft = node.raft();
    const auto& learners = raft.configuration().learners();
    const auto& hosts = raft.configuration().hosts();
    switch (raft.role()) {
        case pb::RoleChanged::FOLLOWER:
            if (raft.removed()) return "removed";
            if (raft.voters().empty() && raft.first_index() > 0) return "waiting";
            if (std::find(learners.begin(), learners.end(), node.id()) != learners.end()) return "learner";
            if (std::find(hosts.begin(), hosts.end(), node.id()) != hosts.end()) return "host";
            return "follower";
        case pb::RoleChanged::PRE_CANDIDATE:
            return "pre-candidate";
        case pb::RoleChanged::CANDIDATE:
            return "candidate";
        case pb::RoleChanged::LEADER:
            return "leader";
        default:
            return "unknown";
    }
}

std::string_view role_or_absence(const pb::NodeStatus& node) {
    if (node.up()) return role_name(node);
    return node.slow() ? "slow" : "down";
}

const pb::NodeStatus* best_informed(const pb::ClusterStatus& status) {
    const pb::NodeStatus* best = nullptr;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.up() || !node.has_raft() || node.raft().voters().empty()) continue;
        if (node.id() == status.leader_id()) return &node;
        if (best == nullptr || node.raft().configuration_index() > best->raft().configuration_index()) best = &node;
    }
    return best;
}

std::string feature_hint(const pb::ClusterStatus& status) {
    const pb::NodeStatus* informed = best_informed(status);
    if (informed == nullptr) return "";
    const uint32_t log = level_of(informed->raft().configuration().feature_level());
    std::string nodes;
    uint32_t least = UINT32_MAX;
    uint32_t most = 0;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.up() || !node.has_raft()) continue;
        const uint32_t level = level_of(node.raft().feature_level());
        least = std::min(least, level);
        most = std::max(most, level);
        str_append(&nodes, nodes.empty() ? "" : ", ", node.id(), " supports level ", level);
    }
    if (least < most)
        return str_cat("nodes support different feature levels; the cluster is at level ", log, ": ", nodes);
    if (least <= log) return "";
    return str_cat("all nodes support feature level ", least, ", but the cluster is at level ", log,
                   ": once you no longer need to downgrade, run `sandstore cluster raise-features`");
}

std::string_view peer_state_name(pb::RaftPeerStatus::State state) {
    switch (state) {
        case pb::RaftPeerStatus::PROBE:
            return "probe";
        case pb::RaftPeerStatus::REPLICATE:
            return "replicate";
        case pb::RaftPeerStatus::SNAPSHOT:
            return "snapshot";
        default:
            return "unknown";
    }
}

static Json::Value problem_json(const Problem& problem) {
    Json::Value json;
    json["kind"] = std::string(problem.kind);
    json["severity"] = problem.severity();
    if (!problem.node.empty()) json["node"] = problem.node;
    json["message"] = problem.message;
    json["advice"] = problem.advice;
    return json;
}

static Json::Value standby_json(const StandbyStatus& standby) {
    Json::Value json;
    json["node"] = standby.node;
    json["complete"] = standby.is_complete();
    json["entries_behind"] = number(standby.entries_behind);
    json["chunks_behind"] = number(standby.chunks_behind);
    json["ranges_behind"] = number(standby.ranges_behind);
    json["shards_behind"] = number(standby.shards_behind);
    json["gaps"] = Json::Value(Json::arrayValue);
    for (const std::string& gap : standby.gaps) json["gaps"].append(gap);
    return json;
}

Json::Value tolerance_json(const pb::RaftConfiguration& members) {
    Json::Value json(Json::objectValue);
    json["tolerate"] = promised_failures(members);
    json["chosen"] = members.tolerate() != 0;
    json["metadata_replicas"] = number(metadata_replicas(members));
    json["voters"] = members.voters_size();
    return json;
}

// Every node of a host reports the same ones.
static Json::Value offline_drives_json(const pb::ClusterStatus& status, const std::string& host) {
    std::map<std::string, const pb::ReportedProblem*> reports;
    for (const pb::NodeStatus& node : status.nodes()) {
        for (const pb::ReportedProblem& report : node.problems()) {
            if (node.host() == host && report.kind() == pb::ReportedProblem::DRIVE_OFFLINE)
                reports[report.subject()] = &report;
        }
    }
    Json::Value json(Json::arrayValue);
    for (const auto& [directory, report] : reports) {
        Json::Value& drive = json.append(Json::objectValue);
        drive["directory"] = directory;
        drive["node"] = report->node_id();
        drive["reason"] = report->detail();
    }
    return json;
}

static void add_hosts(const pb::ClusterStatus& status, Json::Value* json) {
    Json::Value& hosts = (*json)["hosts"] = Json::Value(Json::arrayValue);
    for (const auto& [name, nodes] : labeled_hosts(status)) {
        Json::Value& host = hosts.append(Json::objectValue);
        host["name"] = name;
        for (const std::string& node : nodes) host["nodes"].append(node);
        host["may_be_stopped"] = verdict_json(host_may_be_restarted(status, name));
        host["offline_drives"] = offline_drives_json(status, name);
    }
    Json::Value& may_fail = (*json)["may_fail"];
    const std::optional<pb::FailureMargin> margin = failure_margin(status);
    if (!margin) return;
    may_fail["drives"] = margin->drives();
    may_fail["hosts"] = margin->hosts();
    may_fail["weakest_by_drives"] = margin->weakest_by_drives();
    may_fail["weakest_by_hosts"] = margin->weakest_by_hosts();
}

Json::Value status_json(const pb::ClusterStatus& status) {
    Json::Value json(Json::objectValue);
    json["cluster_id"] = status.cluster_id();
    json["leader"] = status.leader_id().empty() ? Json::Value() : Json::Value(status.leader_id());
    if (const uint64_t at_s = last_backup_s(status); at_s > kNoGoodBackupS)
        json["last_backup_at_ms"] = number(at_s * 1000);
    add_feeds(status, &json);
    json["term"] = number(status.term());
    const pb::NodeStatus* informed = best_informed(status);
    json["configuration"] = informed == nullptr ? Json::Value() : configuration_json(informed->raft());
    json["nodes"] = Json::Value(Json::arrayValue);
    json["serves"] = verdict_json(cluster_serves(status));
    json["fault_tolerant"] = verdict_json(survives_node_loss(status));
    add_hosts(status, &json);
    json["intact"] = verdict_json(copies_are_intact(status));
    json["warnings"] = Json::Value(Json::arrayValue);
    for (const std::string& warning : warnings(status)) json["warnings"].append(warning);
    const ClusterHealth health = health_of(status);
    json["health"] = verdict_json({health.passes, health.summary});
    json["health"]["status"] = std::string(health.name());
    json["problems"] = Json::Value(Json::arrayValue);
    for (const Problem& problem : health.problems) json["problems"].append(problem_json(problem));
    if (status.has_groups() && status.groups().problem().empty()) json["ranges"] = ranges_json(status);
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.id() != status.leader_id()) continue;
        json["copies"] = copies_json(status, node);
        if (const auto standby = standby_status({status, node})) json["standby"] = standby_json(*standby);
    }
    for (const pb::NodeStatus& node : status.nodes()) {
        Json::Value line = node_json(node);
        const std::optional<uint64_t> lag = lag_of(status, node);
        line["lag"] = lag ? number(*lag) : Json::Value();
        line["may_be_stopped"] = verdict_json(may_be_restarted(status, node.id()));
        json["nodes"].append(std::move(line));
    }
    return json;
}

Json::Value groups_json(const pb::ClusterStatus& status, const std::vector<pb::Group>& tables) {
    std::vector<pb::Group> groups(1);
    if (const pb::NodeStatus* informed = best_informed(status)) {
        for (const std::string& voter : informed->raft().configuration().voters())
            groups[0].add_replicas()->set_node(voter);
    }
    groups.insert(groups.end(), tables.begin(), tables.end());
    std::map<uint32_t, std::string> leaders = {{0, status.leader_id()}};
    for (const pb::NodeStatus& node : status.nodes()) {
        for (const uint32_t led : node.groups().led()) leaders[led] = node.id();
    }
    Json::Value json(Json::arrayValue);
    for (const pb::Group& group : groups) {
        Json::Value& line = json.append(Json::objectValue);
        line["id"] = group.id();
        line["kind"] = group.kind() == pb::GROUP_ROOT ? "files" : group.has_shard() ? "shard" : "table";
        line["table"] = group.name();
        line["merged"] = group.gone_at_us() != 0;
        line["leader"] = leaders[group.id()];
        if (group.has_standby()) line["standby"] = group.standby().node();
        line["replicas"] = Json::Value(Json::arrayValue);
        for (const pb::GroupReplica& replica : group.replicas()) {
            Json::Value& node = line["replicas"].append(Json::objectValue);
            node["node"] = replica.node();
            if (group.has_shard()) node["witness"] = replica.witness();
            node["phase"] = replica.phase() == pb::GroupReplica::COMES  ? "comes"
                            : replica.phase() == pb::GroupReplica::GOES ? "goes"
                                                                        : "stays";
        }
    }
    return json;
}

namespace {

std::string indented(const Json::Value& json) {
    Json::StreamWriterBuilder builder;
    builder["indentation"] = "  ";
    return Json::writeString(builder, json) + "\n";
}

}  // namespace

std::string status_json_text(const pb::ClusterStatus& status) {
    return indented(status_json(status));
}

std::string repair_json_text(const pb::ClusterStatus& status) {
    const pb::NodeStatus* informed = best_informed(status);
    Json::Value json(Json::objectValue);
    json["intact"] = verdict_json(copies_are_intact(status));
    json["copies"] = informed == nullptr ? Json::Value() : copies_json(status, *informed);
    json["draining"] = informed == nullptr ? Json::Value() : names(informed->raft().configuration().leaving());
    return indented(json);
}

}  // namespace sandstore

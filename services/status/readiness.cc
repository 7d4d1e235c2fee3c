#include "services/status/readiness.h"

#include <algorithm>

#include "runtime/features/membership.h"
#include "runtime/node_condition.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// Heartbeats come many times a second: longer than any election takes.
constexpr uint64_t kSilenceMaxUs = 3'000'000;

std::string seconds(uint64_t us) {
    return str_cat(us / 1'000'000, " s");
}

// Why the leader cannot count on this node; empty when it can, or leads itself.
std::string unacknowledged(const std::string& node_id, const pb::RaftStatus& raft) {
    if (raft.removed()) return "this node is no longer a member of the cluster";
    if (raft.forgot()) return "the node lost the storage that held its Raft vote";
    if (std::ranges::count(raft.configuration().rejoining(), node_id) > 0) {
        return "the node is new or lost its storage, and is catching up to get a Raft vote";
    }
    if (raft.owed_index() != 0)
        return "the node lost log entries that it had acknowledged, and is receiving them again";
    if (raft.role() == pb::RoleChanged::LEADER || raft.leader_id().empty()) return "";
    if (raft.voters().empty() && raft.first_index() > 0) return "the node has not received the Raft log yet";
    if (raft.leader_silent_us() > kSilenceMaxUs) {
        return str_cat("no contact from the leader for ", seconds(raft.leader_silent_us()));
    }
    if (!raft.has_standing()) return "";  // Of a leader that does not say.
    const pb::Standing& standing = raft.standing();
    if (standing.silent_us() > kSilenceMaxUs) {
        return str_cat("the leader has had no response from this node for ", seconds(standing.silent_us()));
    }
    const uint64_t held = entries_held(standing.match_index(), raft);
    const uint64_t lacks = standing.commit_index() - std::min(standing.commit_index(), held);
    return lacks > kEntriesBehindMax ? str_cat("the node is ", lacks, " entries behind") : "";
}

// Which writes the node rejects for lack of space. Empty: none.
std::string rejected_writes(const pb::NodeStatus& node) {
    const pb::ChunkStats& chunks = node.chunks();
    if (has_full_log(node)) return "the disk is full: writes are rejected";
    if (chunks.chunk_count_max() != 0 && chunks.chunk_count() >= chunks.chunk_count_max())
        return "the chunk index is full: this node stores no new file or object data";
    if (has_full_chunk_store(node)) return "the disk is full: this node has no space for new file or object data";
    return node.disk().search_full() ? "the disk is nearly full: search rejects new documents" : "";
}

}  // namespace

std::vector<ReadyCheck> ready_checks(const pb::NodeStatus& node) {
    const pb::RaftStatus& raft = node.raft();
    const bool started = node.up() && node.has_raft();
    const std::string waits = node.detail().empty() ? "the node is still starting" : node.detail();
    const bool led = started && !raft.leader_id().empty() && !node.view().cut_off();
    const std::string leaderless = node.detail().empty() ? "no leader is known" : node.detail();
    std::string unheard = started ? unacknowledged(node.id(), raft) : waits;
    if (unheard.empty()) unheard = unrecorded_roles(node, raft.configuration());
    if (unheard.empty() && node.keys().unconfirmed()) unheard = "the node is asking how far the key rotation has come";
    const bool caught_up = started && raft.applied_index() + kEntriesBehindMax >= raft.commit_index();
    const std::string applied = str_cat("applied ", raft.applied_index(), " of ", raft.commit_index(), " committed");
    const std::string level = led ? missing_feature_level(node) : "";
    std::string disk;
    if (!started) disk = waits;
    const pb::ReplicasHere& replicas = node.groups().replicas();
    const pb::NodeCondition& condition = node.view().condition();
    // One long sync is no reason to disconnect the clients. Nodes before 0.5 have no view.
    if ((has_stalled_log(node) && (condition.slow() || !node.has_view())) || has_hung_disk(node))
        disk = "the disk is not responding";
    const std::string full = disk.empty() ? rejected_writes(node) : "";
    const bool stops = node.view().condition().stopping();
    const std::string& chunks = node.chunks().problem();
    const std::string memory = memory_problem(node);
    const bool brake = node.repair().deletions_stopped();
    const auto check = [](std::string name, const std::string& problem, const std::string& fine) {
        return ReadyCheck{std::move(name), problem.empty(), problem.empty() ? fine : problem};
    };
    return {
        {"status", true, "ok"},
        check("started",
              stops     ? "the node is stopping"
              : started ? ""
                        : waits,
              "ok"),
        {"leader", led, led ? raft.leader_id() : leaderless},
        check("acknowledged", unheard, raft.role() == pb::RoleChanged::LEADER ? "this node is the leader" : "ok"),
        {"applied", caught_up && level.empty(), level.empty() ? applied : level},
        full.empty() ? check("disk", disk, "ok") : ReadyCheck{"disk", true, full, true},
        check("chunks", chunks, "ok"),
        {"deletions", true, brake ? node.repair().problem() : "ok", brake},
        check("tables", started ? replicas.not_ready() : waits, "ok"),
        {"memory", true, memory.empty() ? "ok" : memory, !memory.empty()},
        check("probation",
              stalls_clients(condition)
                  ? str_cat("the node ", symptom_of(condition.probation()), ", and is on probation")
                  : "",
              "ok"),
    };
}

bool has_full_log(const pb::NodeStatus& node) {
    return node.raft().disk_full() || !node.groups().replicas().disk_full().empty();
}

bool has_hung_disk(const pb::NodeStatus& node) {
    constexpr uint64_t kHungUs = 10'000'000;
    return node.view().measures().disk_latency_us() >= kHungUs && !shares_slow_disks(node);
}

bool has_full_chunk_store(const pb::NodeStatus& node) {
    constexpr uint64_t kChunkBytes = uint64_t{8} << 20;
    const pb::ChunkStats& stats = node.chunks();
    return stats.disk_total_bytes() > 0 && stats.disk_free_bytes() < stats.disk_reserve_bytes() + kChunkBytes;
}

std::string unrecorded_roles(const pb::NodeStatus& node, const pb::RaftConfiguration& members) {
    const pb::NodeProfile& profile = node.node_profile();
    if (!node.up() || members.voters().empty() || have_same_flags(profile, profile_of(members, node.id()))) return "";
    if (profile.no_master() && std::ranges::count(members.voters(), node.id()) > 0) {
        return str_cat("the node votes in the root group, but was started without the master role; restore its ",
                       "--roles, or run `sandstore cluster demote ", node.id(), "`");
    }
    if (!profile.host().empty() && members.feature_level() < feature::kHostLabels) {
        return str_cat("--host requires feature level ", static_cast<uint32_t>(feature::kHostLabels),
                       "; start all initial members, or run `sandstore cluster raise-features`");
    }
    if (members.feature_level() < kProfilesLevel) {
        // The tier and the shard limit affect only shards, which this level does not have.
        const bool has_labels = !profile.zone().empty() || !profile.rack().empty();
        if (has_all_roles(profile) && !has_labels) return "";
        return str_cat(has_labels ? "--zone or --rack" : "--roles", " requires feature level ", kProfilesLevel,
                       "; start all initial members, or run `sandstore cluster raise-features`");
    }
    return "the cluster has not recorded the node's roles yet";
}

std::string missing_feature_level(const pb::NodeStatus& node) {
    const uint32_t level = node.raft().awaited_level();
    return level == 0 ? "" : str_cat("the node is waiting for the cluster's initial feature level, ", level);
}

std::string memory_problem(const pb::NodeStatus& node) {
    const auto mebibytes = [](uint64_t bytes) { return str_format("%.1f", static_cast<double>(bytes) / (1 << 20)); };
    if (!node.memory().full()) {
        const auto& shares = node.memory().account().shares();
        const auto share = std::ranges::find_if(shares, &pb::MemoryAccountStatus::Share::starved);
        if (share == shares.end()) return "";
        return str_cat("the memory share ", share->use(), " stays exhausted (", mebibytes(share->used_bytes()), " of ",
                       mebibytes(share->limit_bytes()),
                       " MiB), so its requests wait or are refused; check for a slow disk or slow clients, or raise "
                       "--memory-limit");
    }
    return str_cat("replicated state is at the memory limit (", mebibytes(node.memory().used_bytes()), " of ",
                   mebibytes(node.memory().limit_bytes()),
                   " MiB), so writes that add data are refused; delete data or raise the limit");
}

std::string not_ready(const pb::NodeStatus& node, std::string_view besides) {
    for (const ReadyCheck& check : ready_checks(node)) {
        if (!check.passed && check.name != besides) return check.detail;
    }
    return "";
}

std::string not_ready_remark(const pb::NodeStatus& node) {
    const std::string why = not_ready(node);
    const bool said = why.empty() || why == node.detail() || !node.up() || !node.has_raft();
    return said ? "" : str_cat("not ready: ", why);
}

}  // namespace sandstore

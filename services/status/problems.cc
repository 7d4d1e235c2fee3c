#include "services/status/problems.h"

#include <algorithm>
#include <cstdlib>

#include "actors/log/disk_reserve.h"
#include "runtime/members.h"
#include "runtime/node_condition.h"
#include "runtime/peer_table.h"
#include "runtime/text.h"
#include "services/status/feed_status.h"
#include "services/status/host_checks.h"
#include "services/status/maintenance.h"
#include "services/status/procedure_problems.h"
#include "services/status/readiness.h"
#include "services/status/replicated_data.h"
#include "services/status/rotation_problems.h"
#include "services/status/status_json.h"

namespace sandstore {
namespace {

class NodeProblems {
 public:
    explicit NodeProblems(const pb::NodeStatus& node)
        : node_(node), id_(node.id()), measures_(node.view().measures()) {}

    std::vector<Problem> collect() && {
        add_space();
        add_disks();
        add_scrub();
        add_links();
        add_probation();
        add_clock();
        for (const pb::ReportedProblem& report : node_.problems()) add_reported(report);
        if (const std::string why = memory_problem(node_); !why.empty()) {
            add("memory_exhausted", str_cat(id_, ": ", why),
                "`sandstore status --memory-shares` shows what uses the memory.");
        }
        return std::move(found_);
    }

 private:
    Problem& add(ProblemKind kind, std::string message, std::string advice) {
        return found_.emplace_back(Problem{kind, false, id_, std::move(message), std::move(advice)});
    }

    void add_if_low(uint64_t free_bytes, uint64_t total_bytes, std::string_view where, const char* advice) {
        constexpr uint64_t kLowSpaceDivisor = 10;
        if (free_bytes >= total_bytes / kLowSpaceDivisor) return;
        add("low_space", str_cat(id_, " has ", free_bytes * 100 / total_bytes, "% free disk space", where), advice);
    }

    void add_space() {
        constexpr const char* kAdvice =
            "Delete data, add a disk or a node, or rebalance if other nodes have more free space.";
        const pb::ChunkStats& chunks = node_.chunks();
        constexpr uint64_t kIndexWarningPercent = 80;
        const uint64_t index_percent =
            chunks.chunk_count_max() == 0 ? 0 : chunks.chunk_count() * 100 / chunks.chunk_count_max();
        if (index_percent >= kIndexWarningPercent) {
            add(index_percent < 100 ? ProblemKind("low_space") : ProblemKind("disk_full"),
                str_cat("the chunk index of ", id_, " is ", index_percent, "% full (", chunks.chunk_count(), " of ",
                        chunks.chunk_count_max(), " chunks)"),
                "Add a node, delete data, or give this node more memory (--chunk-index-memory).");
        }
        if (has_full_log(node_) || (has_full_chunk_store(node_) && index_percent < 100)) {
            add("disk_full",
                str_cat(id_, " has no disk space for ", has_full_log(node_) ? "its Raft logs" : "new file data"),
                kAdvice);
        }
        add_if_low(chunks.disk_free_bytes(), chunks.disk_total_bytes(), "", kAdvice);
        add_search_space();
        if (chunks.disks().empty()) return;
        add_if_low(measures_.data_free_bytes(), measures_.data_total_bytes(), " in its data directory",
                   "Enlarge that file system, or delete rows or indices. Logs and metadata cannot use --chunk-dirs.");
    }

    // Search stops below twice --disk-reserve, which on a small disk is more than the tenth of add_if_low().
    void add_search_space() {
        const pb::DiskAccount& disk = node_.disk();
        const bool has_search = std::ranges::any_of(
            disk.uses(), [](const pb::DiskUse& use) { return use.use() == "segments" && use.bytes() > 0; });
        const bool is_low = disk.free_bytes() <
                            std::min(4 * disk.delete_reserve_bytes(), 2 * disk.total_bytes() / kDiskReserveShareMax);
        if (!has_search || !is_low || disk.free_bytes() < disk.total_bytes() / 10) return;
        add("low_space",
            str_cat(id_, " has ", disk.free_bytes() >> 20, " MiB of free disk space, so search may refuse documents"),
            "Delete data, or enlarge the file system of its data directory.");
    }

    void add_disks() {
        // The leader counts replicas by their placement, and does not know which of them are damaged.
        if (const uint64_t missing = node_.figures().chunks_missing(); missing > 0 && node_.chunks().losses() > 0) {
            add("under_replicated", str_cat(id_, " has no intact replica of ", missing, " of its chunks"),
                "They are repaired automatically if another node has them. Otherwise `sandstore fsck` names the "
                "files.");
        }
        // The last disk is never taken out of use. A chunk store that has not reported yet is only starting.
        if (!node_.chunks().problem().empty() && !node_.chunks().node_id().empty()) {
            add("disk_failed", str_cat(id_, " cannot store file data: ", node_.chunks().problem()),
                "Check or replace its disks, and restart the node.");
        }
        for (const pb::ChunkDiskStats& disk : node_.chunks().disks()) {
            if (disk.problem().empty()) continue;
            add("disk_failed", str_cat("the disk ", disk.directory(), " of ", id_, " is out of use: ", disk.problem()),
                "Replace or remount the disk, and restart the node. Its chunks are rebuilt automatically.");
        }
        if (stalls_clients(node_.view().condition()) && !has_hung_disk(node_)) return;  // Pauses delay the probes too.
        constexpr uint64_t kSlowAnywhereUs = 200'000, kFastUs = 50'000;
        if (!node_.view().condition().slow() && measures_.lasting_disk_latency_us() < kSlowAnywhereUs) return;
        add("slow_disk",
            measures_.disk_latency_us() < kFastUs
                ? str_cat("a disk of ", id_, " has been slow, and is on probation")
                : str_cat("the disk ", measures_.slowest_disk(), " of ", id_, " is slow: a request takes ",
                          measures_.disk_latency_us() / 1000, " ms"),
            "Check the device and what else uses it, and replace it if this lasts.");
    }

    void add_scrub() {
        constexpr uint64_t kDayUs = 86'400'000'000, kPassDaysMax = 45;
        const uint64_t pass_us = node_.chunks().scrub().pass_us();
        if (pass_us <= kPassDaysMax * kDayUs) return;
        add("slow_scrub",
            str_cat("scrubbing a disk of ", id_, " takes ", pass_us / kDayUs, " days, so damage is found late"),
            "Set --scrub-rate=auto, or a higher rate. If it is set already, the disk is too slow or too busy.");
    }

    void add_links() {
        for (const pb::PeerView::Peer& peer : node_.view().peers()) {
            if (stalls_clients(peer.condition()) || stalls_clients(node_.view().condition())) continue;
            if (peer.poor_link() && id_ < peer.id()) {
                add("poor_link", str_cat("the link between ", id_, " and ", peer.id(), " is slow or keeps failing"),
                    "Check it for packet loss, and both nodes for overload. Other nodes lead until it has been well "
                    "for a while.");
            }
            if (peer.route() != pb::PeerView::RELAYED) continue;
            add("broken_link",
                str_cat("the link from ", id_, " to ", peer.id(), " is broken, and ", peer.via(),
                        " relays their messages"),
                "Check the firewall, routes and certificates of both nodes. Do not stop the relay until then.");
        }
    }

    void add_probation() {
        const pb::Probation reason = node_.view().condition().probation();
        if (reason == pb::PROBATION_NONE) return;
        add("node_unreliable",
            str_cat(id_, " ", symptom_of(reason), ", and is on probation for at least ",
                    measures_.probation_left_us() / 1'000'000 + 1, " s"),
            "Check its log, CPU, swapping and packet loss. Once it is fixed, wait, or restart it gracefully.");
    }

    void add_clock() {
        const int64_t offset_us = measures_.clock_offset_us();
        if (measures_.clock_disputed()) {
            add("clock_offset", str_cat("the clocks that ", id_, " sees disagree, so its time is a guess"),
                "Run NTP on all nodes, and start those that are down.");
        } else if (std::abs(offset_us) > kClockToleranceUs) {
            add("clock_offset",
                str_cat("the clock of ", id_, " is ", (std::abs(offset_us) + 500'000) / 1'000'000,
                        offset_us > 0 ? " s ahead" : " s behind"),
                "Run NTP on that machine. Until then the node uses the time of the majority.");
        }
    }

    // All nodes of the host report it alike, and other hosts have directories of the same name.
    void add_offline_drive(const pb::ReportedProblem& report) {
        const auto is_elsewhere = [this](const pb::NodeProfile& other) {
            return !other.host().empty() && other.host() != node_.host();
        };
        const bool has_other_hosts = std::ranges::any_of(node_.raft().configuration().profiles(), is_elsewhere);
        Problem& problem =
            add("drive_offline",
                str_cat("the drive ", report.subject(), has_other_hosts ? str_cat(" of host ", node_.host()) : "",
                        " is offline: ", report.detail()),
                "Mount a missing drive, or replace a failed one. Do not erase a drive whose node is starting: it "
                "may be waiting for the others. See docs/emergencies/dead-drive.md.");
        problem.is_critical = true;
        if (!report.node_id().empty()) problem.node = report.node_id();
    }

    void add_reported(const pb::ReportedProblem& report) {
        switch (report.kind()) {
            case pb::ReportedProblem::SERVICE_ERRORS:
                add("service_errors", str_cat(report.subject(), " keeps answering ", report.detail(), " on ", id_),
                    "Fix the other problems first. The responses and the node's log give the cause.")
                    .is_critical = true;
                break;
            case pb::ReportedProblem::PROVIDER_UNREACHABLE:
                add("provider_unreachable",
                    str_cat(id_, " cannot fetch the signing keys of the identity provider ", report.subject()),
                    "Check the provider; the node's log gives the cause. Existing keys and sessions still work.");
                break;
            case pb::ReportedProblem::IDENTITIES_FILLING:
                add("identities_filling", report.detail(),
                    "Remove unused users, those of one provider with `sandstore provider remove-users NAME`. Give "
                    "build "
                    "jobs that write files one shared user, by a rule with `user:`.");
                break;
            case pb::ReportedProblem::DRIVE_OFFLINE:
                add_offline_drive(report);
                break;
            case pb::ReportedProblem::REDUNDANCY_UNMET:
                add("redundancy_unmet", report.detail(),
                    "Add nodes, or ask for less with `sandstore s3 redundancy`, `fs setcopies` or `fs setcoding`.");
                break;
            case pb::ReportedProblem::DISK_KEY_ROTATION:
                add("key_rotation", str_cat("the rotation of the disk key of ", id_, " ", report.detail()),
                    "Keep the previous master key. After a failure, fix the cause and send SIGUSR1 to the node again.");
                break;
            case pb::ReportedProblem::LOG_STUCK:
                add("log_stuck",
                    str_cat("the Raft log of group ", report.subject(), " is stuck: its leader, ", id_,
                            ", completes no writes"),
                    "Check the disks of its replicas, which `sandstore cluster groups` lists.")
                    .is_critical = true;
                // The report does not say what the group holds, unless it is the root group.
                found_.back().stops_tables = true;
                found_.back().stops_shards = report.subject() == "0";
                break;
            case pb::ReportedProblem::CERTIFICATE_EXPIRES:
                add("certificate_expires", str_cat("the TLS certificate of ", id_, " ", report.detail()),
                    "Replace the certificate file. The node needs no restart.");
                break;
            default:
                add("warning", str_cat(id_, ": ", report.subject(), " ", report.detail()), "See the node's log.");
        }
    }

    const pb::NodeStatus& node_;
    const std::string& id_;
    const pb::PeerView::Measures& measures_;
    std::vector<Problem> found_;
};

// A node that sees no leader cannot tell a lost majority from its own isolation.
const char* advice_when_unavailable(const pb::ClusterStatus& status) {
    if (is_damaged_single_node(status))
        return "`sandstore fsck` names the loss. To give up the damaged part, stop the node and run `sandstore "
               "salvage`.";
    if (!status.leader_id().empty())
        return "Start the nodes that are down, or free the disk space or memory that is exhausted.";
    return "Start the nodes that are down, and check the network. Ask the other nodes too: this one may be cut off. "
           "See docs/emergencies/lost-majority.md.";
}

std::string advice_when_down(const pb::ClusterStatus& status, const pb::NodeStatus& node) {
    const auto is_neighbor = [&node](const pb::NodeStatus& other) {
        return !node.host().empty() && other.host() == node.host() && other.id() != node.id();
    };
    const auto is_neighbor_up = [&](const pb::NodeStatus& other) {
        return is_neighbor(other) && (other.up() || other.slow());
    };
    if (std::ranges::any_of(status.nodes(), is_neighbor) && std::ranges::none_of(status.nodes(), is_neighbor_up)) {
        return str_cat(
            "All nodes of host ", node.host(),
            " are down: start it, or check its network. If it is permanently lost, see docs/emergencies/dead-host.md.");
    }
    const auto directories = offline_directories(status);
    if (const auto offline = directories.find(node.id()); offline != directories.end())
        return str_cat("Its drive, ", offline->second,
                       ", is offline. The node starts when that is mounted or replaced.");
    return "Start the node. If it is permanently lost, drain it and then remove it.";
}

void add_problems_of_cluster(const pb::ClusterStatus& status, const pb::CopiesReport& copies,
                             std::vector<Problem>* all) {
    if (const Verdict serves = cluster_serves(status); !serves.yes) {
        Problem& problem =
            all->emplace_back(Problem{"unavailable", true, "", serves.why, advice_when_unavailable(status)});
        const pb::GroupsReport::Finding& groups = status.groups().unavailable();
        problem.stops_tables = status.leader_id().empty() || groups.count() > groups.shards();
        problem.stops_shards = status.leader_id().empty() || groups.shards() > 0;
    }
    if (const std::string shortage = node_shortage(status); !shortage.empty()) {
        all->push_back({"under_replicated", false, "", shortage,
                        "Add a node or undo a drain. If you accept the smaller size instead, the data keeps its lower "
                        "redundancy and is reported as healthy."});
    }
    if (const std::string repairs = awaited_repairs(status); !repairs.empty()) {
        all->push_back({"under_replicated", copies.none() > 0, "", repairs,
                        "Missing replicas are rebuilt automatically if enough nodes are up. Start the nodes that are "
                        "down, or add one."});
    }
    if (const std::string mode = maintenance_warning(status); !mode.empty())
        all->push_back({"maintenance", false, "", mode, "End maintenance mode when the work is done."});
    for (const std::string& warning : other_warnings(status))
        all->push_back({"warning", false, "", warning, "Run `sandstore doctor` for details."});
}

// The node is not on probation only because no healthy majority would be left without it.
void add_suspended_probation(const pb::ClusterStatus& status, const pb::NodeStatus& node, std::vector<Problem>* all) {
    if (node.view().condition().probation() != pb::PROBATION_NONE) return;
    pb::Probation reason = pb::PROBATION_NONE;
    for (const pb::NodeStatus& other : status.nodes()) {
        const auto& peers = other.view().peers();
        if (!other.up() || other.id() == node.id()) continue;
        const auto seen = std::ranges::find(peers, node.id(), &pb::PeerView::Peer::id);
        if (seen == peers.end()) return;
        reason = seen->suspended_probation();
        if (reason <= pb::PROBATION_CRASHES) return;
    }
    if (reason == pb::PROBATION_NONE) return;
    all->push_back({"node_unreliable", false, node.id(),
                    str_cat(node.id(), " ", symptom_of(reason), ", but stays in use because the majority needs it"),
                    "Restore the other nodes first. Then check its log, CPU, swapping and packet loss."});
}

}  // namespace

std::vector<Problem> problems_of_node(const pb::NodeStatus& node) {
    return NodeProblems(node).collect();
}

std::vector<Problem> problems_of(const pb::ClusterStatus& status) {
    const pb::NodeStatus* found = best_informed(status);
    const pb::NodeStatus& informed = found == nullptr ? pb::NodeStatus::default_instance() : *found;
    const std::set<std::string> members = members_of(informed.raft().configuration());
    std::vector<Problem> all;
    add_problems_of_cluster(status, informed.copies_report(), &all);
    add_rotation_problems(status, informed.raft().configuration(), &all);
    add_procedure_problems(status, informed.raft().configuration(), &all);
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!members.empty() && !members.contains(node.id())) continue;
        if (!node.up()) {
            all.push_back({"node_down", false, node.id(),
                           node.id() + (node.slow() ? " is not responding in time" : " is down"),
                           advice_when_down(status, node)});
            continue;
        }
        if (const std::string why = not_ready(node, "probation"); !why.empty() && !status.leader_id().empty()) {
            all.push_back({"node_not_ready", false, node.id(), str_cat(node.id(), " is not ready: ", why),
                           "If this lasts, check the node's log and run `sandstore doctor`."});
        }
        std::ranges::move(problems_of_node(node), std::back_inserter(all));
        add_suspended_probation(status, node, &all);
        add_feed_problems(node, &all);
    }
    bool has_identities = false;  // Every node reports them, and not all at the same size.
    std::erase_if(all, [&has_identities](const Problem& problem) {
        return problem.kind == "identities_filling" && std::exchange(has_identities, true);
    });
    std::set<std::string> drives;  // Every node of a server reports the same ones.
    std::erase_if(all, [&drives](const Problem& problem) {
        return problem.kind == "drive_offline" && !drives.insert(problem.message).second;
    });
    return all;
}

std::string problems_text(const std::vector<Problem>& problems, std::string_view verdict) {
    std::string verdict_advice;
    std::string text;
    for (const Problem& problem : problems) {
        if (problem.node.empty() && verdict.find(problem.message) != std::string_view::npos) {
            str_append(&verdict_advice, "  ", problem.advice, "\n");
            continue;
        }
        const bool is_down = problem.kind == "node_down";
        str_append(&text, problem.severity(), ": ", problem.message,
                   is_down ? "; check /health?maintenance before you stop another node" : "", "\n  ", problem.advice,
                   "\n");
    }
    return verdict_advice + text;
}

}  // namespace sandstore

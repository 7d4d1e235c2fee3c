#include "services/status/host_checks.h"

#include <algorithm>

#include "runtime/failure_margin.h"
#include "runtime/members.h"
#include "runtime/node_addresses.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"
#include "services/status/replicated_data.h"
#include "services/status/status_json.h"

namespace sandstore {
namespace {

std::string count_of(int32_t count, std::string_view noun) {
    return count == 0 ? str_cat("no ", noun) : str_cat("any ", count, " ", noun, count == 1 ? "" : "s");
}

// Without labels each node counts as a host, unless the addresses show otherwise, as with a server of release 0.6.
bool is_on_one_machine(const LedCluster& cluster) {
    const auto is_local = [](const pb::NodeStatus& node) { return is_machine_local(node.address()); };
    return !has_host_labels(cluster.members()) && std::ranges::all_of(cluster.status.nodes(), is_local);
}

// In a cluster with labels, a node without one may share its machine with any other.
std::string missing_label(const pb::RaftConfiguration& members) {
    if (!has_host_labels(members)) return "";
    for (const std::string& id : range_nodes_of(members)) {
        if (profile_of(members, id).host().empty())
            return str_cat(id, " has no --host, so it is not known which nodes stop with it; label every data node");
    }
    return "";
}

size_t host_count(const LedCluster& cluster) {
    if (is_on_one_machine(cluster)) return 1;
    const pb::RaftConfiguration& members = cluster.members();
    std::set<std::string> hosts;
    for (const std::string& node : range_nodes_of(members))
        hosts.emplace(host_or_node(profile_of(members, node).host(), node));
    return hosts.size();
}

}  // namespace

std::map<std::string, std::set<std::string>> labeled_hosts(const pb::ClusterStatus& status) {
    std::map<std::string, std::set<std::string>> hosts;
    const pb::NodeStatus* informed = best_informed(status);
    if (informed == nullptr) return hosts;
    const std::set<std::string> members = members_of(informed->raft().configuration());
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.host().empty() && members.contains(node.id())) hosts[node.host()].insert(node.id());
    }
    return hosts;
}

std::map<std::string, std::string> offline_directories(const pb::ClusterStatus& status) {
    std::map<std::string, std::string> directories;
    for (const pb::NodeStatus& node : status.nodes()) {
        for (const pb::ReportedProblem& report : node.problems()) {
            if (report.kind() == pb::ReportedProblem::DRIVE_OFFLINE && !report.node_id().empty())
                directories[report.node_id()] = report.subject();
        }
    }
    return directories;
}

std::string host_label_of(const pb::ClusterStatus& status, std::string_view node_id) {
    const auto node = std::ranges::find(status.nodes(), node_id, &pb::NodeStatus::id);
    return node == status.nodes().end() ? "" : node->host();
}

Verdict host_may_be_stopped(const pb::ClusterStatus& status, const std::string& host) {
    const std::optional<LedCluster> cluster = led_cluster(status);
    if (!cluster) return {false, "the cluster has no leader: do not stop another host"};
    const Stop stop{str_cat("host ", host), labeled_hosts(status)[host], host};
    if (stop.nodes.empty()) return {false, str_cat("no member of this cluster is on host ", host)};
    bool serves = false;
    for (const std::string& id : stop.nodes) {
        const pb::NodeStatus& node = *cluster->find(id);
        if (node.slow()) return {false, str_cat(id, " is not responding in time, but may still be serving")};
        // The leader has counted the replicas by the labels in its log.
        if (profile_of(cluster->members(), id).host() != host)
            return {false, str_cat("the cluster has not recorded the host of ", id, " yet")};
        serves = serves || node.up();
    }
    if (!serves) return {true, str_cat(stop.name, " is not serving, so it may be stopped")};
    if (std::string problem = missing_label(cluster->members()); !problem.empty()) return {false, problem};
    if (std::string problem = why_needed(*cluster, stop); !problem.empty()) return {false, problem};
    return {true, str_cat(stop.name, " may be stopped")};
}

Verdict host_may_be_restarted(const pb::ClusterStatus& status, const std::string& host) {
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.host() == host && node.up() && !node.start_problem().empty())
            return {false, str_cat(node.id(), " could not start again: ", node.start_problem())};
    }
    return host_may_be_stopped(status, host);
}

Verdict own_host_may_be_restarted(const pb::ClusterStatus& status, std::string_view node_id) {
    const std::string host = host_label_of(status, node_id);
    const auto is_own = [&host](const pb::NodeStatus& node) { return node.host() == host; };
    const auto cannot_start = [&](const pb::NodeStatus& node) {
        return is_own(node) && node.up() && !node.start_problem().empty();
    };
    // The nodes of a server of release 0.6 have no host.
    const bool is_only_host = host.empty() || (led_cluster(status) && std::ranges::all_of(status.nodes(), is_own));
    if (!is_only_host || std::ranges::any_of(status.nodes(), cannot_start)) return host_may_be_restarted(status, host);
    return {false, "this is the only host, so stopping it interrupts the service; its running nodes could start again"};
}

std::optional<pb::FailureMargin> failure_margin(const pb::ClusterStatus& status) {
    const std::optional<LedCluster> cluster = led_cluster(status);
    if (!cluster) return std::nullopt;
    pb::FailureMargin margin;
    for (const ReplicatedData* kind : replicated_data()) {
        const std::optional<pb::FailureMargin> own = kind->margin(*cluster);
        if (!own) return std::nullopt;
        lower_margin(*own, &margin);
    }
    if (is_on_one_machine(*cluster) || !missing_label(cluster->members()).empty())
        margin.set_hosts(std::min(margin.hosts(), 0));
    return margin;
}

std::string margin_text(const pb::ClusterStatus& status) {
    const std::optional<LedCluster> cluster = led_cluster(status);
    if (!cluster || promised_failures(cluster->members()) == 0) return "";
    const std::optional<pb::FailureMargin> margin = failure_margin(status);
    if (!margin) return "it is not known yet how many drives and hosts may still fail: replicas are being counted";
    if (margin->drives() < 0) return "";
    std::string text = count_of(margin->drives(), "drive");
    if (margin->hosts() > 0) str_append(&text, " or ", count_of(margin->hosts(), "host"));
    const bool has_hosts = host_count(*cluster) > 1;
    if (has_hosts && margin->hosts() == 0 && margin->drives() > 0) text += ", but not every host,";
    str_append(&text, " may still fail; the weakest is ", margin->weakest_by_drives());
    if (has_hosts && margin->weakest_by_hosts() != margin->weakest_by_drives())
        str_append(&text, ", and for hosts ", margin->weakest_by_hosts());
    return text;
}

std::string broken_promise(const pb::ClusterStatus& status) {
    const std::optional<LedCluster> cluster = led_cluster(status);
    if (!cluster || promised_failures(cluster->members()) == 0) return "";
    if (std::string problem = missing_label(cluster->members()); !problem.empty()) return problem;
    const std::optional<pb::FailureMargin> margin = failure_margin(status);
    if (!margin || margin->drives() < 0 || !members_down(status).empty() || !awaited_repairs(status).empty()) return "";
    // A small cluster promises only what a majority of its nodes allows. Metadata drives take no chunks, and do not
    // count.
    const size_t nodes = std::max<size_t>(data_nodes_of(cluster->members()).size(), 1);
    const auto promised =
        static_cast<int32_t>(std::min<size_t>(promised_failures(cluster->members()), (nodes - 1) / 2));
    constexpr std::string_view kRemedy =
        "; if this lasts, give it more replicas or parity (a search index needs twice as many replicas as drives may "
        "fail)";
    if (margin->drives() < promised) {
        return str_cat(margin->weakest_by_drives(), " survives the loss of ", count_of(margin->drives(), "drive"),
                       ", where the cluster promises ", promised, kRemedy);
    }
    constexpr size_t kHostsForMajority = 3;
    if (margin->hosts() > 0 || host_count(*cluster) < kHostsForMajority) return "";
    return str_cat(margin->weakest_by_hosts(), " does not survive the loss of every host", kRemedy);
}

}  // namespace sandstore

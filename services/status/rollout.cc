#include "services/status/rollout.h"

#include <algorithm>

#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "services/status/host_checks.h"
#include "services/status/maintenance.h"
#include "services/status/readiness.h"

namespace sandstore {
namespace {

// Nodes measure their uptime at slightly different moments. Without a margin, two could each take the other for older.
constexpr uint64_t kUptimeMarginUs = 2'000'000;

const pb::NodeStatus* status_line(const pb::ClusterStatus& status, std::string_view id) {
    const auto found = std::ranges::find(status.nodes(), id, &pb::NodeStatus::id);
    return found == status.nodes().end() ? nullptr : &*found;
}

// The leader's count can be current and still lack a node whose chunk store was starting.
bool is_uncounted(const pb::NodeStatus& leader, std::string_view id) {
    const auto& counts = leader.copies_report().nodes();
    const auto count = std::ranges::find(counts, id, &pb::CopiesReport::Node::node_id);
    return leader.copies_report().rounds() > 0 && (count == counts.end() || !count->counted());
}

bool is_at_rest(const pb::ClusterStatus& status, const pb::NodeStatus& leader) {
    const pb::RaftConfiguration& members = leader.raft().configuration();
    if (!members.old_voters().empty() || !leader.copies_report().current() || !awaited_repairs(status).empty()) {
        return false;
    }
    for (const std::string& id : members_of(members)) {
        const pb::NodeStatus* node = status_line(status, id);
        if (node == nullptr || !not_ready(*node).empty()) return false;
        if (node->copies() != 0 && is_uncounted(leader, id)) return false;
        const pb::ReplicasHere& replicas = node->groups().replicas();
        if (!replicas.unsound().empty() || !replicas.incomplete().empty()) return false;
    }
    return true;
}

bool is_longest_running(const pb::ClusterStatus& status, const pb::NodeStatus& self) {
    return std::ranges::none_of(status.nodes(), [&self](const pb::NodeStatus& other) {
        return other.uptime_us() > self.uptime_us() + kUptimeMarginUs &&
               roles_text(other.node_profile()) == roles_text(self.node_profile()) && not_ready(other).empty();
    });
}

}  // namespace

std::string rollout_hold(const pb::ClusterStatus& status, std::string_view self, bool by_hosts) {
    const pb::NodeStatus* own = status_line(status, self);
    if (own == nullptr) return "the node did not report its status";
    if (own->uptime_us() >= kRolloutPatienceUs && is_longest_running(status, *own)) return "";
    const pb::NodeStatus* leader = status_line(status, status.leader_id());
    if (leader == nullptr || !leader->up()) return "the cluster has no leader";
    if (own->copies() != 0 && is_uncounted(*leader, self)) return "the leader has not counted this node's chunks yet";
    if (is_at_rest(status, *leader)) return "";
    for (const auto& [host, nodes] : labeled_hosts(status)) {
        if (!by_hosts || host == own->host()) continue;
        const Verdict verdict = host_may_be_stopped(status, host);
        if (!verdict.yes) return str_cat("host ", host, " cannot be stopped yet: ", verdict.why);
    }
    for (const std::string& id : members_of(leader->raft().configuration())) {
        const pb::NodeStatus* node = status_line(status, id);
        if (id == self || node == nullptr || (by_hosts && node->host() == own->host())) continue;
        const Verdict verdict = may_be_stopped(status, id);
        if (!verdict.yes) return str_cat(id, " cannot be stopped yet: ", verdict.why);
    }
    return "";
}

}  // namespace sandstore

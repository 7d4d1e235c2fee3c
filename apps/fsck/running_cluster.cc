#include "apps/fsck/running_cluster.h"

#include <algorithm>
#include <set>

#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_pools.h"
#include "runtime/text.h"
#include "services/status/maintenance.h"
#include "services/status/status_json.h"

namespace sandstore {
namespace {

DamagedReplicas damaged_state_of(const pb::ClusterStatus& status) {
    DamagedReplicas found;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (const std::string& why = node.raft().state_damage(); !why.empty()) {
            found.emplace(std::pair(0, node.id()), str_cat("file metadata: damaged on ", node.id(), " (", why, ")"));
        }
        for (const pb::ReplicasHere::Set& set : node.groups().replicas().unsound()) {
            if (set.condition() != pb::REPLICA_DAMAGED) continue;
            for (const uint32_t group : set.groups()) {
                found.emplace(std::pair(group, node.id()), str_cat("Raft group ", group, ": damaged on ", node.id(),
                                                                   "; `sandstore cluster groups` shows its table"));
            }
        }
    }
    return found;
}

}  // namespace

std::string RunningCluster::look() {
    std::string error;
    const std::optional<pb::ClusterStatus> status = calls_.cluster_status(false, timeout_us_, &error);
    if (!status) return calls_.why_no_status(error);
    calls_.learn(*status);
    const pb::NodeStatus* informed = best_informed(*status);
    if (informed == nullptr || status->leader_id().empty()) return "the cluster has no leader; see `sandstore status`";
    const pb::RaftConfiguration& configuration = informed->raft().configuration();
    std::set<std::string> members = members_of(configuration);
    if (members.empty()) members.insert(informed->id());  // A node without consensus.
    members_.assign(members.begin(), members.end());
    homes_ = std::max<size_t>(pool_size(staying_nodes(configuration), kDataPool), 1);
    for (const pb::NodeStatus& node : status->nodes()) addresses_[node.id()] = node.address();
    feature_level_ = configuration.feature_level();
    leader_ = status->leader_id();
    damaged_state_ = damaged_state_of(*status);
    exposure_ = informed->copies_report().exposure();
    if (const std::string shortage = node_shortage(*status); !shortage.empty()) {
        str_append(&exposure_, exposure_.empty() ? "" : "; ", shortage, "; only the remaining nodes are checked");
    }
    return "";
}

// After a change of leader the namespace is asked for elsewhere: whoever asked asks again.
std::vector<Message> RunningCluster::ask(std::vector<Question> questions) {
    std::vector<NodeCalls::Question> known;
    std::vector<size_t> places;
    std::vector<Message> answers(questions.size());
    for (size_t i = 0; i < questions.size(); ++i) {
        const bool of_leader = questions[i].node.empty();
        const std::string& node = of_leader ? leader_ : questions[i].node;
        const auto address = addresses_.find(node);
        if (address == addresses_.end() || address->second.empty()) {
            answers[i] = request_failed(pb::STATUS_INVALID_ARGUMENT, str_cat("the address of ", node, " is unknown"));
            continue;
        }
        const pb::ActorKind actor = of_leader                                 ? pb::ACTOR_FILES
                                    : questions[i].request->has_check_pages() ? pb::ACTOR_SNAPSHOTS
                                                                              : pb::ACTOR_CHUNKS;
        known.push_back({address->second, actor, std::move(questions[i].request), questions[i].group});
        places.push_back(i);
    }
    std::vector<Message> given = calls_.ask_all(std::move(known), timeout_us_);
    bool leader_fails = false;
    for (size_t i = 0; i < given.size(); ++i) {
        const bool of_leader = questions[places[i]].node.empty();
        const pb::StatusCode code = given[i]->has_query_result() ? given[i]->query_result().status().code()
                                                                 : given[i]->request_failed().status().code();
        leader_fails = leader_fails || (of_leader && (code == pb::STATUS_NOT_LEADER || code == pb::STATUS_UNAVAILABLE));
        answers[places[i]] = std::move(given[i]);
    }
    if (leader_fails) (void)look();  // Until there is one the old one is asked.
    return answers;
}

std::map<std::string, std::string> RunningCluster::repair(const std::vector<std::string>& nodes) {
    std::vector<NodeCalls::Question> questions;
    for (const std::string& node : nodes) {
        pb::RunRepair request;
        request.set_node_id(node);
        questions.push_back({addresses_[node], pb::ACTOR_STATUS, message_of(std::move(request))});
    }
    const std::vector<Message> answers = calls_.ask_all(std::move(questions), kRepairTimeoutUs);
    std::map<std::string, std::string> problems;
    for (size_t i = 0; i < nodes.size(); ++i) {
        const pb::Status& status = answers[i]->has_status_reply() ? answers[i]->status_reply().status()
                                                                  : answers[i]->request_failed().status();
        if (status.code() != pb::STATUS_OK) problems[nodes[i]] = status.message();
    }
    return problems;
}

}  // namespace sandstore

#include "apps/operator/cluster_operator.h"

#include <algorithm>

#include "actors/raft/feature_level.h"
#include "apps/terminal/units.h"
#include "runtime/check.h"
#include "runtime/features/membership.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"
#include "runtime/text.h"
#include "services/status/status_json.h"

namespace sandstore {

namespace {

constexpr uint64_t kStatusTimeoutUs = 5'000'000;
constexpr uint64_t kRolesTimeoutUs = 1'000'000;
constexpr uint64_t kRequestTimeoutUs = 20'000'000;
constexpr uint64_t kSnapshotTimeoutUs = 3600ull * 1'000'000;
constexpr uint64_t kPauseUs = 200'000;
constexpr uint64_t kCaughtUpEntries = 1'000;  // As the leader sees it.

bool contains(const google::protobuf::RepeatedPtrField<std::string>& names, std::string_view name) {
    return std::find(names.begin(), names.end(), name) != names.end();
}

// Whether another attempt may help.
bool is_passing(pb::StatusCode code) {
    return code == pb::STATUS_EBUSY || code == pb::STATUS_NOT_LEADER || code == pb::STATUS_UNAVAILABLE ||
           code == pb::STATUS_DEADLINE_EXCEEDED || code == pb::STATUS_RESOURCE_EXHAUSTED;
}

}  // namespace

Standing standing_of(const pb::RaftConfiguration& configuration, std::string_view node) {
    const bool votes = contains(configuration.voters(), node);
    const bool voted = contains(configuration.old_voters(), node);
    if (!configuration.old_voters().empty() && votes != voted) return votes ? Standing::kJoining : Standing::kLeaving;
    if (votes) return Standing::kVoter;
    if (contains(configuration.learners(), node)) return Standing::kLearner;
    return contains(configuration.hosts(), node) ? Standing::kHost : Standing::kNone;
}

std::string_view standing_name(Standing standing) {
    switch (standing) {
        case Standing::kNone:
            return "none";
        case Standing::kVoter:
            return "voter";
        case Standing::kLearner:
            return "learner";
        case Standing::kHost:
            return "host";
        case Standing::kJoining:
            return "joining";
        case Standing::kLeaving:
            return "leaving";
    }
    return "none";
}

ClusterOperator::ClusterOperator(std::vector<std::string> servers, uint64_t timeout_us, Say say)
    : calls_(std::move(servers)), deadline_(calls_.now_us(), timeout_us), say_(std::move(say)) {}

bool ClusterOperator::time_is_over() const {
    return calls_.now_us() >= deadline_.at_us();
}

uint64_t ClusterOperator::time_left_us() const {
    const uint64_t now_us = calls_.now_us();
    return deadline_.at_us() > now_us ? deadline_.at_us() - now_us : 1;
}

// A request that our own deadline ended says nothing about the cluster, and must not replace the last real error.
bool ClusterOperator::is_cut_short(const Message& reply) const {
    return reply->has_request_failed() && time_is_over() && !last_problem_.empty();
}

void ClusterOperator::note(std::string text) {
    if (text == said_) return;
    said_ = std::move(text);
    say_(said_);
}

std::string ClusterOperator::out_of_time(std::string_view doing) const {
    return str_cat("timed out: ", doing, last_problem_.empty() ? "" : " (last error: ", last_problem_,
                   last_problem_.empty() ? "" : ")",
                   "; check the progress with `sandstore cluster members`, and repeat the command to resume (--timeout "
                   "allows more time)");
}

// --- Looking --------------------------------------------------------------------------------------------------------

std::string ClusterOperator::look() {
    std::string error;
    // Once a node has responded, the deadline does not cut a status request short: that failure would blame the
    // servers and hide what the operation was waiting for. The callers check the deadline between requests.
    const uint64_t timeout_us = status_.nodes().empty() ? std::min(kStatusTimeoutUs, time_left_us()) : kStatusTimeoutUs;
    std::optional<pb::ClusterStatus> status = calls_.cluster_status(false, timeout_us, &error);
    if (!status) return calls_.why_no_status(error);
    status_ = std::move(*status);
    calls_.learn(status_);
    return "";
}

const pb::RaftStatus& ClusterOperator::leader() const {
    const pb::NodeStatus* line = best_informed(status_);
    SANDSTORE_CHECK(line != nullptr && line->id() == status_.leader_id(), "leader=", status_.leader_id());
    return line->raft();
}

std::string ClusterOperator::look_with_leader() {
    while (true) {
        std::string problem = look();
        if (problem.empty()) {
            const pb::NodeStatus* line = best_informed(status_);
            if (line != nullptr && !status_.leader_id().empty() && line->id() == status_.leader_id()) return "";
            problem = "no leader; check with `sandstore status` that a majority of the voters are up";
            calls_.use_next_server();  // This one may be partitioned, or not a member yet.
        }
        last_problem_ = problem;
        if (time_is_over() || was_denied()) return problem;
        calls_.pause(kPauseUs);
    }
}

// --- One change -----------------------------------------------------------------------------------------------------

std::string ClusterOperator::change(const std::vector<Step>& steps, const IsDone& is_done) {
    pb::ChangeMembership request;
    for (const Step& step : steps) {
        Change* change = request.add_changes();
        change->set_kind(step.kind);
        change->set_node_id(step.node);
        change->set_address(step.address);
    }
    return change(request, is_done);
}

// A refusal is final only if the change is still missing afterwards: the leader or another operator may have made it
// since the last status, and a second request for it is refused.
std::string ClusterOperator::change(const pb::ChangeMembership& request, const IsDone& is_done) {
    std::optional<std::string> refusal;
    while (true) {
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
        const pb::RaftConfiguration& now = leader().configuration();
        const bool settled = now.old_voters().empty() && leader().commit_index() >= leader().configuration_index();
        if (settled && is_done(now)) return "";
        if (refusal && (settled || time_is_over())) return *refusal;
        if (time_is_over()) return out_of_time("the membership change has not taken effect");
        if (settled) {
            const Message reply =
                calls_.ask(message_of(pb::ChangeMembership(request)), std::min(kRequestTimeoutUs, time_left_us()));
            const pb::Status& status = reply->has_membership_changed() ? reply->membership_changed().status()
                                                                       : reply->request_failed().status();
            if (status.code() == pb::STATUS_OK) continue;  // Looks once more.
            if (is_cut_short(reply)) continue;
            last_problem_ = status.message();
            if (!is_passing(status.code())) {
                refusal = status.message();
                continue;
            }
            note(str_cat("waiting: ", status.message()));
            if (status.code() != pb::STATUS_EBUSY) calls_.use_next_server();  // This one may be unable to forward it.
        }
        calls_.pause(kPauseUs);
    }
}

bool ClusterOperator::has_its_voters() const {
    const pb::RaftConfiguration& now = leader().configuration();
    const bool has_enough = status_.voters() != 0 && static_cast<uint32_t>(now.voters_size()) >= status_.voters();
    return has_enough && feature_level_of(now.feature_level()) >= kHostsLevel;
}

// A node that is no member has no recorded profile, as after `cluster recover`, so it is asked.
bool ClusterOperator::lacks_master_role(const std::string& node, const std::string& address) {
    const pb::RaftConfiguration& now = leader().configuration();
    const auto line = std::ranges::find(status_.nodes(), node, &pb::NodeStatus::id);
    if (line != status_.nodes().end()) return line->node_profile().no_master();
    if (address.empty() || now.feature_level() < kProfilesLevel) return false;
    pb::ClusterStatusRequest request;
    request.set_local(true);
    std::vector<NodeCalls::Question> questions;
    questions.push_back({address, pb::ACTOR_STATUS, message_of(request)});
    const std::vector<Message> answers = calls_.ask_all(std::move(questions), kRolesTimeoutUs);
    const auto& lines = answers.front()->cluster_status().nodes();
    return !lines.empty() && lines.begin()->node_profile().no_master();
}

// A member that responds keeps its address, or a mistyped command would cut it off.
std::string ClusterOperator::correct_address(const std::string& node, const std::string& address) {
    const pb::RaftConfiguration& members = leader().configuration();
    const auto recorded_in = [&node](const pb::RaftConfiguration& now) {
        const auto found = std::ranges::find(now.addresses(), node, &pb::RaftMember::id);
        return found == now.addresses().end() ? std::string() : found->address();
    };
    const std::string before = recorded_in(members);
    if (address.empty() || before.empty() || before == address) return "";
    const auto line = std::ranges::find(status_.nodes(), node, &pb::NodeStatus::id);
    const bool responds = line != status_.nodes().end() && (line->has_founding() || line->up() || line->slow());
    if (responds || members.feature_level() < kProfilesLevel) {
        note(str_cat(node, " is already a member at ", before, "; its address is unchanged"));
        return "";
    }
    pb::ChangeMembership request;
    Change& update = *request.add_changes();
    update.set_kind(Change::SET_PROFILE);
    update.set_node_id(node);
    update.set_address(address);
    *update.mutable_profile() = profile_of(members, node);
    std::string problem =
        change(request, [&](const pb::RaftConfiguration& now) { return recorded_in(now) == address; });
    if (problem.empty()) note(str_cat("the address of ", node, " is now ", address, " instead of ", before));
    return problem;
}

std::string ClusterOperator::add_host(const std::string& node, const std::string& address) {
    if (standing_of(leader().configuration(), node) == Standing::kNone) {
        std::string problem = change({{Change::ADD_HOST, node, address}}, [&](const pb::RaftConfiguration& now) {
            return standing_of(now, node) != Standing::kNone;
        });
        if (!problem.empty()) return problem;
        if (lacks_master_role(node, address)) {
            note(str_cat(node, " is now a non-voting member (host), because it does not have the master role"));
        } else {
            note(str_cat(
                node, " is now a non-voting data node (host) that stores chunks and tables, because there are already ",
                leader().configuration().voters_size(), " voters; run `sandstore cluster promote ", node,
                "` to make it a voter"));
        }
    }
    if (std::string problem = take_back(node); !problem.empty()) return problem;
    while (true) {
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
        const auto& nodes = status_.nodes();
        const auto line = std::ranges::find(nodes, node, &pb::NodeStatus::id);
        if (line != nodes.end() && line->up() && !line->raft().leader_id().empty()) return "";
        note(
            str_cat(node, " is not reachable yet; check its address and that it is running (a new node needs --join)"));
        last_problem_ = said_;
        if (time_is_over()) return out_of_time(str_cat(node, " is not responding"));
        calls_.pause(kPauseUs);
    }
}

std::string ClusterOperator::add_learner(const std::string& node, const std::string& address) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    const auto has_log = [&](const pb::RaftConfiguration& now) {
        return standing_of(now, node) != Standing::kNone && standing_of(now, node) != Standing::kHost;
    };
    if (has_log(leader().configuration())) {
        note(str_cat(node, " is already a member: ", standing_name(standing_of(leader().configuration(), node))));
        return take_back(node);
    }
    std::string problem = change({{Change::ADD_LEARNER, node, address}}, has_log);
    if (problem.empty()) note(str_cat(node, " is a learner now"));
    return problem;
}

// How far a learner is, as the leader sees it.
std::string ClusterOperator::await_caught_up(const std::string& node) {
    while (true) {
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
        const pb::RaftStatus& raft = leader();
        const auto peer = std::find_if(raft.peers().begin(), raft.peers().end(),
                                       [&](const pb::RaftPeerStatus& line) { return line.node_id() == node; });
        if (standing_of(raft.configuration(), node) == Standing::kVoter) return "";
        if (peer == raft.peers().end())
            return str_cat(node, " is not a member; run `sandstore cluster add ", node, "` to add it");
        if (lacks_master_role(node, "")) {
            return str_cat(node, " does not have the master role, so it cannot vote; restart it with other --roles");
        }
        const uint32_t level = feature_level_of(raft.configuration().feature_level());
        if (peer->feature_level() != 0 && peer->feature_level() < level) {
            return str_cat(node, " runs a version that supports feature level ", peer->feature_level(),
                           ", but the cluster is at level ", level, "; upgrade the node and try again");
        }
        const bool close = peer->match_index() != 0 && peer->match_index() + kCaughtUpEntries >= raft.last_index();
        if (peer->reachable() && close) {
            note(str_cat(node, " has caught up: at entry ", peer->match_index(), " of ", raft.last_index()));
            return "";
        }
        if (!peer->reachable()) {
            note(str_cat(node,
                         " is not reachable yet; check its address and that it is running (a new node needs --join)"));
        } else if (peer->state() == pb::RaftPeerStatus::SNAPSHOT) {
            const uint64_t percent =
                peer->snapshot_bytes() == 0 ? 0 : 100 * peer->snapshot_sent_bytes() / peer->snapshot_bytes();
            note(str_cat(node, " is receiving a snapshot: ", format_bytes(peer->snapshot_sent_bytes()), " of ",
                         format_bytes(peer->snapshot_bytes()), " (", percent, " %)"));
            if (peer->snapshot_sent_bytes() < peer->snapshot_bytes()) {
                deadline_.note_remaining("snapshot for " + node, peer->snapshot_bytes() - peer->snapshot_sent_bytes(),
                                         calls_.now_us());
            }
        } else {
            note(str_cat(node, " is catching up: entry ", peer->match_index(), " of ", raft.last_index()));
        }
        last_problem_ = said_;
        if (time_is_over()) {
            return str_cat(out_of_time(str_cat(node, " has not caught up")),
                           ". It remains a learner and continues to catch up; ", "run `sandstore cluster promote ",
                           node, "` later to make it a voter");
        }
        calls_.pause(kPauseUs);
    }
}

// --- The operations -------------------------------------------------------------------------------------------------

std::string ClusterOperator::add(const std::string& node, const std::string& address, bool as_learner) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    if (std::string problem = correct_address(node, address); !problem.empty()) return problem;
    const Standing standing = standing_of(leader().configuration(), node);
    const bool is_new = standing == Standing::kNone || standing == Standing::kHost;
    if (!as_learner && is_new && (has_its_voters() || lacks_master_role(node, address))) return add_host(node, address);
    if (std::string problem = add_learner(node, address); !problem.empty()) return problem;
    return as_learner ? "" : promote_if_safe(node);
}

std::string ClusterOperator::promote(const std::string& node) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    if (standing_of(leader().configuration(), node) == Standing::kHost) {
        if (std::string problem = add_learner(node, ""); !problem.empty()) return problem;
    }
    if (std::string problem = await_caught_up(node); !problem.empty()) return problem;
    if (const std::string crowded = weakened_by_vote_of(node); !crowded.empty()) {
        note(str_cat("warning: ", crowded, ", so losing it would stop the cluster"));
    }
    std::string problem = change({{Change::PROMOTE, node, ""}}, [&](const pb::RaftConfiguration& now) {
        return standing_of(now, node) == Standing::kVoter;
    });
    if (problem.empty()) note(str_cat(node, " is a voter now"));
    return problem;
}

std::string ClusterOperator::remove(const std::string& node, bool force) {
    const MembershipGoal goal{.kind = MembershipGoal::Kind::kRemove, .node = node, .force = force};
    if (std::string problem = pursue(goal, Until::kStandbyVotes); !problem.empty()) return problem;
    if (!announce(node, Departure::kRemove)) return "";
    const bool was_member = standing_of(leader().configuration(), node) != Standing::kNone;
    if (std::string problem = pursue(goal); !problem.empty()) return problem;
    note(str_cat(node, was_member ? " is no longer a member" : " is not a member; nothing was changed"));
    const pb::RaftConfiguration& now = leader().configuration();
    const std::vector<std::string> masters = next_voters(status_, now, {now.hosts().begin(), now.hosts().end()});
    if (!masters.empty()) {
        note(str_cat(now.voters_size(), " voters remain, of a target of ", status_.voters(),
                     "; run `sandstore cluster promote ", masters.front(),
                     "` to make that non-voting data node a voter"));
    }
    return "";
}

std::string ClusterOperator::demote(const std::string& node) {
    const MembershipGoal goal{.kind = MembershipGoal::Kind::kDemote, .node = node};
    if (std::string problem = pursue(goal, Until::kStandbyVotes); !problem.empty()) return problem;
    if (!announce(node, Departure::kDemote)) return "";
    std::string problem = pursue(goal);
    if (problem.empty()) note(str_cat(node, " is a learner now"));
    return problem;
}

std::string ClusterOperator::rejoin(const std::string& node) {
    const auto has_forgotten = [&] {
        const auto& peers = leader().peers();
        return std::any_of(peers.begin(), peers.end(),
                           [&](const auto& peer) { return peer.node_id() == node && peer.forgot(); });
    };
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    if (standing_of(leader().configuration(), node) == Standing::kVoter && !has_forgotten()) {
        return str_cat(
            node, " has not reported lost storage, so there is nothing to rejoin; if it lost its disk, start it first");
    }
    std::string problem = change({{Change::REJOIN, node, ""}}, [&](const pb::RaftConfiguration& now) {
        return standing_of(now, node) == Standing::kLearner || !has_forgotten();
    });
    if (problem.empty()) problem = promote(node);
    return problem.empty() ? await_tables_rebuilt(node) : problem;
}

std::string ClusterOperator::await_tables_rebuilt(const std::string& node) {
    while (true) {
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
        const auto line = std::ranges::find(status_.nodes(), node, &pb::NodeStatus::id);
        const bool is_up = line != status_.nodes().end() && line->up();
        last_problem_ = is_up ? line->groups().replicas().not_ready() : str_cat(node, " is down");
        if (last_problem_.empty()) return "";
        note(str_cat("rebuilding the table replicas of ", node));
        if (time_is_over()) {
            return str_cat(node, " has rejoined, but its tables are not rebuilt yet (", last_problem_,
                           "); wait until its /readyz returns 200");
        }
        calls_.pause(kPauseUs);
    }
}

std::string ClusterOperator::replace(const std::string& old_node, const std::string& new_node,
                                     const std::string& new_address, bool force) {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    if (standing_of(leader().configuration(), old_node) == Standing::kNone &&
        standing_of(leader().configuration(), new_node) == Standing::kNone) {
        return str_cat(old_node, " is not a member; see `sandstore cluster members`");
    }
    const pb::RaftConfiguration first = leader().configuration();
    const bool is_done = standing_of(leader().configuration(), old_node) == Standing::kNone &&
                         standing_of(leader().configuration(), new_node) == Standing::kHost;
    if (is_done || standing_of(leader().configuration(), old_node) == Standing::kHost) {
        if (std::string problem = add_host(new_node, new_address); !problem.empty()) return problem;
        announce_replacement(old_node, new_node, first);
        if (!is_done) return remove(old_node, force);
        note(str_cat(old_node, " is not a member; ", new_node,
                     " is a non-voting data node (host); run `sandstore cluster promote ", new_node,
                     "` to make it a voter"));
        return "";
    }
    if (std::string problem = add_learner(new_node, new_address); !problem.empty()) return problem;
    if (std::string problem = await_caught_up(new_node); !problem.empty()) return problem;
    const MembershipGoal goal{
        .kind = MembershipGoal::Kind::kRemove, .node = old_node, .force = force, .successor = new_node};
    if (std::string problem = pursue(goal, Until::kStandbyVotes); !problem.empty()) return problem;
    announce_replacement(old_node, new_node, first);
    std::string problem = pursue(goal);
    if (problem.empty()) note(str_cat(new_node, " is a voter in place of ", old_node));
    return problem;
}

std::string ClusterOperator::raise_features() {
    if (std::string problem = look_with_leader(); !problem.empty()) return problem;
    uint32_t level = 1;
    for (const pb::NodeStatus& node : status_.nodes()) level = std::max(level, node.raft().feature_level());
    // The others the leader asks itself.
    for (const std::string& host : leader().configuration().hosts()) {
        const auto line = std::ranges::find(status_.nodes(), host, &pb::NodeStatus::id);
        const bool knows = line != status_.nodes().end() && line->up() && line->raft().feature_level() >= level;
        if (knows) continue;
        return str_cat(host, " is not known to support feature level ", level,
                       "; start it, upgrade it, or remove it if it is permanently lost");
    }
    pb::ChangeMembership request;
    request.set_raise_feature_level(level);
    std::string problem = change(
        request, [&](const pb::RaftConfiguration& now) { return feature_level_of(now.feature_level()) >= level; });
    if (problem.empty()) note(str_cat("the cluster is at feature level ", level));
    return problem;
}

std::string ClusterOperator::transfer(const std::string& node) {
    std::string first_leader;
    std::optional<std::string> refusal;  // As in change(): the node may have become the leader meanwhile.
    while (true) {
        if (std::string problem = look_with_leader(); !problem.empty()) return problem;
        if (first_leader.empty()) first_leader = status_.leader_id();
        const bool done = node.empty() ? status_.leader_id() != first_leader : status_.leader_id() == node;
        if (done) {
            note(str_cat(status_.leader_id(), " is the leader"));
            return "";
        }
        if (refusal) return *refusal;
        if (time_is_over()) return out_of_time("leadership was not transferred");
        pb::TransferLeadership request;
        request.set_node_id(node);
        const Message reply = calls_.ask(message_of(std::move(request)), std::min(kRequestTimeoutUs, time_left_us()));
        const pb::Status& status =
            reply->has_status_reply() ? reply->status_reply().status() : reply->request_failed().status();
        if (status.code() == pb::STATUS_OK) continue;  // Looks once more.
        if (is_cut_short(reply)) continue;
        last_problem_ = status.message();
        if (!is_passing(status.code())) {
            refusal = status.message();
            continue;
        }
        note(str_cat("waiting: ", status.message()));
        if (status.code() != pb::STATUS_EBUSY) calls_.use_next_server();  // This one may be unable to forward it.
        calls_.pause(kPauseUs);
    }
}

std::string ClusterOperator::snapshot(const std::string& node, pb::SnapshotSaved* saved) {
    if (std::string problem = look(); !problem.empty()) return problem;
    pb::RequestSnapshot request;
    request.set_node_id(node);
    const Message reply = calls_.ask(message_of(std::move(request)), std::min(kSnapshotTimeoutUs, time_left_us()));
    if (reply->has_snapshot_saved()) *saved = reply->snapshot_saved();
    const pb::Status& status =
        reply->has_snapshot_saved() ? reply->snapshot_saved().status() : reply->request_failed().status();
    if (status.code() == pb::STATUS_OK) return "";
    return status.message().empty() ? str_cat("failed with code ", status.code()) : status.message();
}

std::string ClusterOperator::record_command(const pb::UnfinishedCommand& command) {
    pb::ChangeMembership request;
    *request.mutable_unfinished_command() = command;
    return change(request, [&command](const pb::RaftConfiguration& now) {
        const bool is_recorded =
            std::ranges::count(now.unfinished_commands(), command.id(), &pb::UnfinishedCommand::id) > 0;
        return is_recorded != command.what().empty() || now.feature_level() < feature::kCommandRecords;
    });
}

std::string ClusterOperator::dismiss_command(const std::string& id) {
    pb::UnfinishedCommand command;
    command.set_id(id);
    return record_command(command);
}

std::string ClusterOperator::allow_deletions(const std::string& node) {
    if (std::string problem = look(); !problem.empty()) return problem;
    pb::AllowDeletions request;
    request.set_node_id(node);
    const Message reply = calls_.ask(message_of(std::move(request)), time_left_us());
    const pb::Status& status =
        reply->has_status_reply() ? reply->status_reply().status() : reply->request_failed().status();
    return status.code() == pb::STATUS_OK ? "" : status.message();
}

}  // namespace sandstore

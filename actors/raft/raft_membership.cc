// RaftCore: who belongs to the cluster (thesis 4). A configuration is in force from the moment it is in the log.
#include <algorithm>
#include <functional>

#include "actors/raft/raft_core.h"
#include "actors/raft/removals.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/rotation_record.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"
#include "runtime/unfinished_commands.h"

namespace sandstore {

namespace {
// A learner this close behind catches up within a round or two.
constexpr uint64_t kCaughtUpEntries = 1'000;
// How long a peer that was removed is tried to be told, in election timeouts.
constexpr uint64_t kLeavingPatience = 10;
}  // namespace

bool RaftCore::is_removed() const {
    if (told_removed_at_ != 0) return true;
    return !configuration().empty() && is_configuration_committed() && !configuration().is_member(options_.node_id);
}

bool RaftCore::is_made_host() const {
    return told_removed_at_ != 0 ? is_told_host_ : configuration().is_host(options_.node_id);
}

std::string RaftCore::why_no_change_now() const {
    // Without this gate two leaders' changes could be decided by majorities that do not meet (thesis 4.1, 2015
    // correction).
    if (!has_committed_in_term() && !planted("change-before-no-op")) {
        return "the leader is new and has committed nothing yet: try again in a moment";
    }
    if (!is_change_done() && !planted("two-changes-at-once"))
        return "another membership change is in progress: try again when it has finished";
    if (!transfer_target_.empty()) return "a leadership transfer is in progress: try again in a moment";
    if (disk_exhausted_) return "the leader's disk is full";
    return "";
}

std::string RaftCore::why_not_caught_up(const pb::ChangeMembership& request) const {
    for (const auto& change : request.changes()) {
        if (change.kind() != pb::ChangeMembership::Change::PROMOTE) continue;
        const auto peer = peers_.find(change.node_id());
        if (peer == peers_.end()) continue;  // Not a learner: plan_change says so.
        const bool close = peer->second.match() + kCaughtUpEntries >= terms_.last_index();
        const bool heard = input_.now_us - peer->second.last_contact_us() < options_.election_timeout_max_us;
        if (peer->second.match() != 0 && close && heard) continue;
        return str_cat(change.node_id(), " has not caught up: it is at entry ", peer->second.match(), " of ",
                       terms_.last_index(), heard ? "" : ", and is not responding");
    }
    return "";
}

bool RaftCore::is_heard(const std::string& node) const {
    if (is_self(node)) return true;
    const auto peer = peers_.find(node);
    return peer != peers_.end() && peer->second.was_heard() &&
           input_.now_us - peer->second.last_contact_us() < options_.election_timeout_max_us;
}

// A change that no quorum can commit would be in force at once and for ever: it cannot even be taken back, since that
// would be another change.
std::string RaftCore::why_not_committable(const Configuration& planned) const {
    if (planted("change-without-quorum")) return "";
    const auto heard = [this](const std::string& node) { return is_heard(node) && counts(node); };
    const auto voters_that = [&](const auto& matches) {
        std::string names;
        for (const auto& [node, progress] : peers_) {
            const bool votes = configuration().is_voter(node) || planned.is_voter(node);
            if (votes && matches(node)) str_append(&names, names.empty() ? "" : ", ", node);
        }
        return names;
    };
    if (!configuration().is_quorum(heard) || !planned.is_quorum(heard)) {
        return str_cat("the change would leave no quorum while these voters are not responding: ",
                       voters_that(std::not_fn(heard)), ". Restart them, or first remove the voters that are down");
    }
    // A snapshot may never arrive, because the leader may find its state damaged only when it sends it.
    const auto follows_log = [&](const std::string& node) {
        return heard(node) && (is_self(node) || peers_.at(node).match() + 1 >= first_index());
    };
    if (configuration().is_quorum(follows_log) && !planned.is_quorum(follows_log) &&
        !planted("change-needs-snapshot")) {
        return str_cat("the change would leave no quorum until these voters have caught up: ",
                       voters_that(std::not_fn(follows_log)));
    }
    // Only a leader sends snapshots, so damaged voters need an intact one among them.
    const auto is_intact = [&](const std::string& node) {
        return follows_log(node) && (is_self(node) ? repair_index_ : peers_.at(node).health.repair_index) == 0;
    };
    const auto may_lead = [&](const std::string& node) {
        if (!heard(node)) return false;
        if (is_self(node)) return options_.election_priority != 0;
        const PeerHealth& health = peers_.at(node).health;  // Unknown until the peer has responded to a heartbeat.
        return health.feature_level != 0 && health.election_priority != 0;
    };
    const auto can_repair = [&](const std::string& node) { return is_intact(node) && may_lead(node); };
    const auto removes_last = [&](const auto& matches) {
        return std::ranges::any_of(voters(), matches) && std::ranges::none_of(planned.voters(), matches);
    };
    if (removes_last(may_lead))
        return "no remaining voter could become leader: start one with an --election-priority above 0";
    if (removes_last(is_intact) || removes_last(can_repair))
        return "the remaining voters have damaged state or are behind: try again when one of them has been rebuilt";
    return "";
}

RaftCore::RequestOutcome RaftCore::change_membership(RaftInput input, const pb::ChangeMembership& request,
                                                     std::string* problem) {
    start_event(input);
    if (!is_leader()) return RequestOutcome::kNotLeader;
    const bool slept = asleep_;
    stir();
    const RequestOutcome outcome = begin_change(request, problem);
    if (outcome == RequestOutcome::kAccepted || slept) finish_event();
    return outcome;
}

RaftCore::RequestOutcome RaftCore::begin_change(const pb::ChangeMembership& request, std::string* problem) {
    *problem = why_no_change_now();
    if (!problem->empty()) return RequestOutcome::kNotNow;
    if (request.if_configuration_index() != 0 && request.if_configuration_index() != configuration_index()) {
        *problem = "the members have changed since this change was planned";
        return RequestOutcome::kNotNow;
    }
    if (request.raise_feature_level() != 0) return raise_features(request, problem);
    if (request.has_key_rotation() || request.has_unfinished_command()) return record_progress(request, problem);
    if (request.tolerate() != 0) return record_tolerance(request, problem);
    pb::RaftConfiguration planned;
    if (!plan_change(configuration(), request, &planned, problem)) return RequestOutcome::kImpossible;
    bind_new_voters(&planned);
    if (!options_.may_sleep) *problem = plan_expected_nodes(configuration(), request, &planned);
    if (!options_.may_sleep && problem->empty()) *problem = plan_removals(configuration().message(), request, &planned);
    if (!problem->empty()) return RequestOutcome::kImpossible;
    const bool adds_hosts = std::ranges::any_of(request.changes(), [](const pb::ChangeMembership::Change& change) {
        return change.kind() == pb::ChangeMembership::Change::ADD_HOST;
    });
    if (adds_hosts && configuration().feature_level() < kHostsLevel) {
        *problem = str_cat("non-voting data nodes require feature level ", kHostsLevel,
                           " (`sandstore cluster raise-features`)");
        return RequestOutcome::kImpossible;
    }
    *problem = why_not_promotable(request);
    if (!problem->empty()) return RequestOutcome::kImpossible;
    // The data would get two replicas, and need both of them.
    if (const std::string& standby = configuration().message().standby();
        !standby.empty() && planned.standby().empty() && std::ranges::count(planned.candidates(), standby) > 0 &&
        !is_heard(standby)) {
        *problem = str_cat("the standby ", standby, " is not responding: start it, or run `sandstore cluster remove ",
                           standby, "`");
        return RequestOutcome::kNotNow;
    }
    *problem = why_not_caught_up(request);
    if (problem->empty()) *problem = why_not_committable(Configuration(planned));
    if (!problem->empty()) return RequestOutcome::kNotNow;
    append_configuration(planned);
    send_appends_to_all();
    advance_commit();
    return RequestOutcome::kAccepted;
}

RaftCore::RequestOutcome RaftCore::record_progress(const pb::ChangeMembership& request, std::string* problem) {
    const bool is_alone = request.changes().empty() && request.expected_nodes().empty() &&
                          request.remove_when_drained().empty() && request.cancel_removals().empty() &&
                          request.has_key_rotation() != request.has_unfinished_command();
    pb::RaftConfiguration planned = configuration().message();
    if (options_.may_sleep || !is_alone) {
        *problem = "a key rotation or a command is recorded in the root group, by a request of its own";
    } else if (request.has_key_rotation()) {
        *problem = problem_with_rotation_record(planned, request.key_rotation());
        *planned.mutable_key_rotation() = request.key_rotation();
    } else {
        *problem = plan_unfinished_command(request.unfinished_command(), &planned);
    }
    if (!problem->empty()) return RequestOutcome::kImpossible;
    return record_setting(planned, problem);
}

RaftCore::RequestOutcome RaftCore::record_tolerance(const pb::ChangeMembership& request, std::string* problem) {
    *problem = options_.may_sleep || !request.changes().empty() || !request.expected_nodes().empty()
                   ? "the failures to tolerate are recorded in the root group, by a request of their own"
                   : problem_with_tolerance(configuration().message(), request.tolerate());
    if (!problem->empty()) return RequestOutcome::kImpossible;
    pb::RaftConfiguration planned = configuration().message();
    planned.set_tolerate(request.tolerate());
    return record_setting(planned, problem);
}

// `planned` has the present members.
RaftCore::RequestOutcome RaftCore::record_setting(const pb::RaftConfiguration& planned, std::string* problem) {
    *problem = why_not_committable(configuration());
    if (!problem->empty()) return RequestOutcome::kNotNow;
    append_configuration(planned);
    send_appends_to_all();
    advance_commit();
    return RequestOutcome::kAccepted;
}

void RaftCore::append_configuration(const pb::RaftConfiguration& configuration) {
    std::vector<Proposal> entry;
    entry.push_back({RecordType::kConfiguration, Payload(configuration.SerializeAsString())});
    append_own(std::move(entry));
    configurations_.append(terms_.last_index(), Configuration(configuration));
    if (is_leader()) follow_configuration();
}

// The leader looks after exactly the members of the configuration in force, and for a while after those who just left.
void RaftCore::follow_configuration() {
    for (const std::string& node : configuration().members()) {
        if (is_self(node)) continue;
        // A name that is added again may be another node's, which must not be promoted for what its predecessor had.
        const auto known = peers_.find(node);
        if (known == peers_.end() || known->second.leaving_at() != 0)
            peers_.insert_or_assign(node, Progress(terms_.last_index(), input_.now_us));
    }
    for (auto& [peer, progress] : peers_) {
        if (!configuration().is_member(peer) && progress.leaving_at() == 0) {
            progress.leave(configuration_index(), input_.now_us);
        }
    }
}

// A peer that left is dropped when a heartbeat has told it that the configuration without it is committed, or when it
// does not answer for long. (One that missed it is told by whomever it asks for a vote.)
void RaftCore::drop_leavers() {
    const uint64_t patience_us = kLeavingPatience * options_.election_timeout_max_us;
    std::erase_if(peers_, [&](const auto& entry) {
        const Progress& progress = entry.second;
        if (progress.leaving_at() == 0 || !is_configuration_committed()) return false;
        const bool told = known_commit(progress) >= progress.leaving_at();
        return told || input_.now_us - progress.leaving_since_us() > patience_us;
    });
}

// What follows when a configuration is committed: the second half of a joint change, or our own leaving.
void RaftCore::finish_change() {
    if (!is_leader() || !is_configuration_committed()) return;
    if (configuration().is_joint()) {
        append_configuration(configuration().without_old_voters());
        send_appends_to_all();
        advance_commit();
        return;
    }
    if (noted_configuration_ == std::pair(configuration_index(), true)) return;
    // Whoever leaves must hear of the commit, or it would have to find out by asking for votes.
    send_heartbeats();
    if (!configuration().is_voter(options_.node_id) && !planted("removed-leader-stays"))
        resign("this node is no longer a voter");
}

}  // namespace sandstore

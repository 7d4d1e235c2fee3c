// RaftCore: leadership handed over: on request (thesis 3.10), to a node of higher priority, or because the own disk
// hangs or is full.
#include <algorithm>
#include <tuple>

#include "actors/raft/raft_core.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {
// A leader that would rather not lead tries again after so many election timeouts.
constexpr uint64_t kHandOverEvery = 10;
// And not before it has led for so many.
constexpr uint64_t kSettledAfter = 2;
// A reluctant leader whose transfers keep failing steps down after so many.
constexpr uint64_t kResignAfter = 4;
constexpr uint64_t kSlowSyncFactor = 4;
}  // namespace

void RaftCore::on_disk_space(RaftInput input, bool full, bool exhausted) {
    start_event(input);
    if (is_leader() && full != disk_full_) stir();
    if (asleep_ && full != disk_full_) wake_leader();
    disk_full_ = full && !planted("full-disk-not-told");
    disk_exhausted_ = exhausted && disk_full_;
    if (!full && !writes_in_flight_.empty()) writes_in_flight_.front().since_us = input.now_us;
    finish_event();
}

void RaftCore::on_reluctance(RaftInput input, bool is_reluctant) {
    start_event(input);
    if (is_reluctant != is_reluctant_ && asleep_) wake_leader();
    if (!is_reluctant_) needed_at_us_ = input.now_us;
    is_reluctant_ = is_reluctant;
    if (is_reluctant && is_leader() && !peers_.empty()) stir();
    finish_event();
}

void RaftCore::on_resources(RaftInput input, const pb::NodeResources& resources) {
    start_event(input);
    const ReplicaResources before = resources_;
    node_resources_ = resources;
    resources_ = ReplicaResources::of(resources);
    // Near the limit, the writes of one heartbeat interval may be more than what is left.
    const bool is_urgent = resources_.is_memory_low() || resources_.inline_room_bytes != before.inline_room_bytes;
    if (resources_.memory_full != before.memory_full || (is_urgent && !asleep_)) wake_leader();
    finish_event();
}

void RaftCore::on_state_damage(RaftInput input, uint64_t repair_index) {
    start_event(input);
    repair_index_ = repair_index;
    if (asleep_) wake_leader();
    stir();
    finish_event();
}

std::string RaftCore::why_no_room() const {
    if (disk_exhausted_)
        return str_cat("the disk of the leader, ", options_.node_id, ", has no space for the Raft log");
    std::string full;
    const auto has_room = [&](const std::string& voter) {
        const auto peer = peers_.find(voter);
        const bool is_full = is_self(voter) ? disk_full_ : peer != peers_.end() && peer->second.health.disk_full;
        if (is_full) str_append(&full, full.empty() ? "" : ", ", voter);
        // A voter that is down cannot replace a full one in the quorum. A sleeping leader expects no responses.
        const bool is_down = peer != peers_.end() && !asleep_ &&
                             input_.now_us - peer->second.last_contact_us() >= options_.election_timeout_max_us;
        // Nor can one that waits for a snapshot: the writes would use up the full one's reserve for deletes.
        const bool needs_snapshot = peer != peers_.end() && peer->second.state() == Progress::State::kSnapshot;
        return !is_full && !is_down && !needs_snapshot;
    };
    if (configuration().is_quorum(has_room) || full.empty()) return "";
    return str_cat("the disks of ", full,
                   " have no space for the Raft log, so no majority can accept writes; delete data or add space");
}

// No sync has ended for an election timeout, although there is something to sync.
bool RaftCore::is_disk_slow(uint64_t now_us) const {
    if (writes_in_flight_.empty() || disk_full_) return false;
    return now_us - writes_in_flight_.front().since_us > options_.election_timeout_max_us;
}

// What a sync has recently taken, or 0 if that is little beside an election timeout. At most four timeouts.
uint64_t RaftCore::slow_sync_us(uint64_t now_us) const {
    const uint64_t pending_us =
        writes_in_flight_.empty() || disk_full_ ? 0 : now_us - writes_in_flight_.front().since_us;
    const uint64_t sync_us = std::max(pending_us, sync_latency_.longest_us(now_us));
    if (sync_us < options_.election_timeout_min_us / kSlowSyncFactor || planted("elections-ignore-slow-disks"))
        return 0;
    return std::min(sync_us, kSlowSyncFactor * options_.election_timeout_min_us);
}

bool RaftCore::is_election_quick(uint64_t now_us) const {
    // A sleeping leader's knowledge of its peers does not expire.
    return configuration().is_quorum([&](const std::string& voter) {
        return is_self(voter) || asleep_ ? slow_sync_us(now_us) == 0 : peers_.at(voter).health.sync_us == 0;
    });
}

bool RaftCore::can_lead(const std::string& node, const Progress& progress) const {
    const auto is_ready = [this](const std::string& name, const Progress& peer) {
        const bool heard = input_.now_us - peer.last_contact_us() < options_.election_timeout_max_us;
        return configuration().is_voter(name) && counts(name) && heard && !unreachable_.contains(name) &&
               peer.state() == Progress::State::kReplicate && peer.owed_index() == 0 && peer.health.repair_index == 0 &&
               !peer.health.disk_slow;
    };
    if (!is_ready(node, progress)) return false;
    if (progress.health.election_priority != 0) return true;
    // Priority 0 is the last resort of an impaired leader. Only a leader can repair a damaged replica, for example.
    const bool is_impaired = repair_index_ != 0 || is_reluctant_ || disk_full_ || is_disk_slow(input_.now_us);
    return is_impaired && std::ranges::none_of(peers_, [&](const auto& entry) {
               const PeerHealth& health = entry.second.health;
               return is_ready(entry.first, entry.second) && health.election_priority != 0 && !health.disk_full;
           });
}

// The voter that is furthest; of equals the one of the highest priority. Empty: none.
std::string RaftCore::best_successor() const {
    std::string best;
    std::tuple<uint32_t, uint64_t, uint32_t> best_rank;
    for (const auto& [node, progress] : peers_) {
        if (!can_lead(node, progress) || (progress.health.disk_full && !disk_full_)) continue;
        // Outside the root group, a lower priority marks a replica that leads only if no other can.
        const uint32_t priority = progress.health.election_priority;
        const std::tuple rank{options_.may_sleep ? priority : 0, progress.match(), priority};
        if (!best.empty() && rank <= best_rank) continue;
        best = node;
        best_rank = rank;
    }
    return best;
}

RaftCore::RequestOutcome RaftCore::transfer_leadership(RaftInput input, std::string_view target, std::string* problem) {
    start_event(input);
    if (!is_leader()) return RequestOutcome::kNotLeader;
    stir();
    std::string chosen(target);
    if (chosen.empty()) chosen = transfer_target_.empty() ? best_successor() : transfer_target_;
    if (chosen.empty()) {
        *problem = "no other voter is available to become leader";
        return RequestOutcome::kNotNow;
    }
    if (is_self(chosen)) {
        *problem = str_cat(chosen, " is already the leader");
        return RequestOutcome::kImpossible;
    }
    const auto peer = peers_.find(chosen);
    if (peer == peers_.end() || !configuration().is_voter(chosen)) {
        *problem = str_cat(chosen, " is not a voter of this cluster");
        return RequestOutcome::kImpossible;
    }
    if (!can_lead(chosen, peer->second)) {
        *problem = str_cat(chosen, " is not responding, is too far behind, or is not eligible to become leader");
        return RequestOutcome::kNotNow;
    }
    if (!transfer_target_.empty() && transfer_target_ != chosen) {
        *problem = str_cat("leadership is already being transferred to ", transfer_target_);
        return RequestOutcome::kNotNow;
    }
    begin_transfer(chosen);
    finish_event();
    return RequestOutcome::kAccepted;
}

// From now on nothing new is accepted, so that the target can come up to the log's end.
void RaftCore::begin_transfer(const std::string& target) {
    if (transfer_target_.empty()) transfer_deadline_us_ = input_.now_us + options_.election_timeout_max_us;
    transfer_target_ = target;
    transfer_tried_us_ = input_.now_us;
    effects_.role_changed = true;
    go_on_with_transfer();
}

void RaftCore::go_on_with_transfer() {
    if (transfer_target_.empty()) return;
    const auto peer = peers_.find(transfer_target_);
    if (peer == peers_.end()) return end_transfer();
    if (peer->second.match() == terms_.last_index() || planted("transfer-to-a-lagging-node")) {
        send_timeout_now(transfer_target_);
    }
}

void RaftCore::send_timeout_now(const std::string& target) {
    pb::TimeoutNow request;
    request.set_term(term_);
    timeout_now_sent_ = true;
    send(target, message_of(std::move(request)), Gate::kNone);
}

void RaftCore::end_transfer() {
    if (planted("transfer-never-ends")) return;
    transfer_target_.clear();
    effects_.role_changed = true;
}

void RaftCore::on_timeout_now(std::string_view from, const pb::TimeoutNow& request) {
    const bool is_our_leader = request.term() == term_ && leader_id_ == from && !is_leader();
    if (!is_our_leader || !configuration().is_voter(options_.node_id) || has_forgotten() || is_disk_slow(input_.now_us))
        return;
    campaign_started_us_ = input_.now_us;
    start_election(true);
}

void RaftCore::resign(std::string why) {
    const std::string successor = best_successor();
    effects_.notice = str_cat("Stepping down as leader: ", why, successor.empty() ? "" : ", next: ", successor);
    if (!successor.empty()) send_timeout_now(successor);
    become_follower(term_, "");
}

// Whether the other voters could elect a leader at once and commit without this node. Their logs may be behind.
bool RaftCore::is_dispensable() const {
    const auto is_fit = [this](const std::string& voter) {
        if (is_self(voter) || !counts(voter) || unreachable_.contains(voter)) return false;
        const Progress& peer = peers_.at(voter);
        return input_.now_us - peer.last_contact_us() < kResignAfter * options_.election_timeout_max_us &&
               peer.state() != Progress::State::kSnapshot && peer.owed_index() == 0 && peer.health.repair_index == 0 &&
               !peer.health.disk_slow && !peer.health.disk_full && peer.health.sync_us == 0;
    };
    return configuration().is_quorum(is_fit);
}

// With each heartbeat: should somebody else lead?
void RaftCore::look_after_leadership() {
    // A transfer waits until the target has the whole log. Behind a congested link that never happens in time, while
    // enough heartbeats arrive to prevent an election.
    if (!is_reluctant_ || !is_dispensable()) needed_at_us_ = input_.now_us;
    if (input_.now_us - std::max(needed_at_us_, leader_since_us_) > kResignAfter * options_.election_timeout_max_us)
        return resign("this node is impaired, and no transfer of leadership has finished");
    if (!transfer_target_.empty()) {
        if (input_.now_us >= transfer_deadline_us_) end_transfer();
        return;
    }
    if (is_disk_slow(input_.now_us) && !planted("hung-disk-keeps-leading")) {
        // An election stops reads too, so it must lead to a disk that has been far faster.
        const auto successor = peers_.find(best_successor());
        const uint64_t own_us = slow_sync_us(input_.now_us);
        const bool hangs = own_us >= kSlowSyncFactor * options_.election_timeout_min_us;
        if (successor != peers_.end() && successor->second.health.sync_us * kSlowSyncFactor <= own_us &&
            (hangs || is_election_quick(input_.now_us)))
            return resign("a log fsync has taken longer than an election timeout");
    }
    const uint64_t timeout_us = options_.election_timeout_max_us;
    if ((repair_index_ != 0 || is_reluctant_) && input_.now_us - transfer_tried_us_ >= kSettledAfter * timeout_us) {
        if (const std::string successor = best_successor(); !successor.empty()) return begin_transfer(successor);
    }
    if (input_.now_us - leader_since_us_ < kSettledAfter * timeout_us) return;
    if (input_.now_us - transfer_tried_us_ < kHandOverEvery * timeout_us) return;
    // A node with priority 0 may lead because the others cannot reach each other, which it does not see. A successor
    // that needs the vote of one particular third voter could then only depose it, again and again.
    const bool is_last_resort = options_.election_priority == 0 && !options_.may_sleep;
    const auto hangs_on_one_link = [this](const std::string& successor) {
        return std::ranges::any_of(voters(), [&](const std::string& third) {
            const auto votes = [&](const std::string& voter) { return voter != third && is_heard(voter); };
            return third != successor && !is_self(third) && !configuration().is_quorum(votes);
        });
    };
    for (const auto& [node, progress] : peers_) {
        const bool has_room = disk_full_ && !progress.health.disk_full;
        const bool goes_before = progress.health.election_priority > options_.election_priority &&
                                 !progress.health.disk_full && !disk_full_ && progress.health.sync_us < timeout_us;
        const bool is_close = progress.match() + options_.append_window >= commit_index_;
        if ((!has_room && !goes_before) || !can_lead(node, progress) || !is_close) continue;
        if (!has_room && is_last_resort && hangs_on_one_link(node)) continue;
        begin_transfer(node);
        return;
    }
}

}  // namespace sandstore

// RaftCore: a group without work sleeps. Its followers wait without a deadline, and its leader sends nothing: a node
// may hold thousands of groups, and most of them have nothing to do at any time.
//
// A leader that has had no work for a while, and whose followers have everything, asks them to sleep with its
// heartbeats, and sleeps itself when all that can be reached do. Whatever it is asked to do wakes it, and its next
// heartbeats wake the others. A follower wakes, and may stand for election, when its leader's node is said to be gone
// (GroupHost listens for that), or when another one asks for its vote. Nothing that is safe rests on sleep: who sleeps
// has promised nothing and counts for no lease, and a leader that wakes confirms its reads by a round, as always.
#include <algorithm>

#include "actors/raft/raft_core.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {
// Without work for so many election timeouts.
constexpr uint64_t kIdleTimeouts = 4;
// However well all seems, a follower looks after its leader once in a while.
constexpr uint64_t kSleepMaxUs = 300'000'000;
}  // namespace

// There is something to do.
void RaftCore::stir() {
    stirred_at_us_ = input_.now_us;
    sleep_round_ = 0;
    sleepers_.clear();
    if (!asleep_) return;
    asleep_ = false;
    if (!is_leader()) {
        // Whoever woke us may be wrong about the leader: it gets the time to show itself.
        woken_at_us_ = input_.now_us;
        return reset_election_deadline();
    }
    // Nobody was to speak meanwhile.
    for (auto& [peer, progress] : peers_) {
        if (!unreachable_.contains(peer)) progress.contact(input_.now_us);
    }
    upkeep_due_us_ = input_.now_us + options_.heartbeat_interval_us;
    send_heartbeats();
}

// Asks for a heartbeat at once, whose response tells the leader what this follower has left. A sleeping leader would
// otherwise go on refusing or accepting writes by an old response. The request is a rejection that names no append,
// which also wakes a leader of an earlier release.
void RaftCore::wake_leader() {
    if (!follows()) return;
    pb::AppendReply reply;
    reply.set_term(term_);
    send(leader_id_, message_of(std::move(reply)), Gate::kTerm);
}

// The leader's node has been silent for an election timeout, and hundreds of groups may have lost their leader. If all
// remaining voters stood at the same time, some groups would split their votes. So one voter stands first, after a
// pause in which the others notice the silence too.
void RaftCore::wake_without(std::string_view lost) {
    stir();
    woken_at_us_ = 0;
    const uint64_t spread_us = election_spread_us();
    if (stands_first(lost)) {
        set_election_deadline(election_retry_us(), spread_us / 4);
    } else {
        set_election_deadline(election_retry_us() + spread_us, spread_us / 2);
    }
}

bool RaftCore::wants_to_sleep() const {
    if (!options_.may_sleep || !is_leader()) return false;
    if (input_.now_us - stirred_at_us_ < kIdleTimeouts * options_.election_timeout_max_us) return false;
    const uint64_t last = terms_.last_index();
    const bool has_work = commit_index_ != last || persisted_index_ != last || !has_committed_in_term() ||
                          !is_change_done() || !transfer_target_.empty() || !reads_.empty() ||
                          !reads_before_commit_.empty() || disk_full_ || repair_index_ != 0;
    if (has_work || !configuration().message().rejoining().empty()) return false;
    const auto is_unbound = [this](const auto& heard) {
        return configuration().storage_of(heard.first) != 0 && configuration().start_of(heard.first) != heard.second;
    };
    if (std::ranges::any_of(heard_starts_, is_unbound)) return false;
    const auto is_there = [this](const std::string& node) { return is_self(node) || !unreachable_.contains(node); };
    if (!configuration().is_quorum(is_there)) return false;
    return std::ranges::all_of(peers_, [&](const auto& entry) {
        const auto& [peer, progress] = entry;
        if (!is_there(peer)) return true;  // It wakes the leader when it comes back.
        const bool has_all = progress.match() == last || planted("sleeps-beside-work");
        return has_all && progress.health.repair_index == 0 && progress.owed_index() == 0 &&
               progress.leaving_at() == 0 && !has_forgotten(peer);
    });
}

void RaftCore::fall_asleep_when_all_do() {
    if (!wants_to_sleep()) return;
    const bool all_do = std::ranges::all_of(peers_, [this](const auto& entry) {
        return sleepers_.contains(entry.first) || unreachable_.contains(entry.first);
    });
    if (all_do) fall_asleep();
}

// Whoever wants entries later finds them in the log.
void RaftCore::fall_asleep() {
    asleep_ = true;
    cache_.release();
    rounds_sent_us_ = {};
    uncommitted_.shrink();
    writes_in_flight_.shrink();
}

// The follower's part: only when it knows that it has everything.
bool RaftCore::follows_to_sleep(const pb::Heartbeat& heartbeat) {
    if (!heartbeat.sleep() || is_leader() || repair_index_ != 0) return false;
    const uint64_t last = terms_.last_index();
    if (heartbeat.leader_commit() != last || commit_index_ != last || persisted_index_ != last) return false;
    fall_asleep();
    election_deadline_us_ = input_.now_us + kSleepMaxUs;
    return true;
}

}  // namespace sandstore

#include "apps/setup/rotation_follower.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "runtime/members.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr uint64_t kFollowerPollMinUs = 20'000;
constexpr uint64_t kFollowerPollMaxUs = 1'000'000;
constexpr uint64_t kUnconfirmedPollUs = 100'000;
constexpr uint64_t kFollowerTimeoutUs = 10'000'000;
constexpr uint64_t kIdleGatheringUs = 5'000'000;  // While the rotation waits for an operator.
constexpr uint64_t kTurnPatienceUs = 3'000'000;

// A non-voting data node has no log, and is told only what is committed.
bool has_committed_configuration(const pb::RaftStatus& raft, const std::string& node_id) {
    return raft.commit_index() >= raft.configuration_index() ||
           std::ranges::count(raft.configuration().hosts(), node_id) > 0;
}

}  // namespace

RotationFollower::RotationFollower(EventRuntime& runtime, const Transport& transport, std::string node_id,
                                   FollowedKeys& keys)
    : dispatcher_(runtime.dispatcher()),
      transport_(transport),
      node_id_(std::move(node_id)),
      keys_(keys),
      timer_(runtime.base(), [this] { poll(); }) {}

void RotationFollower::on_keys_changed() {
    publish();
    turn_us_ = dispatcher_.now_us() + kTurnPatienceUs;
    next_gathering_us_ = 0;
    interval_us_ = keys_.state().problem().empty() ? kFollowerPollMinUs : kFollowerPollMaxUs;
    timer_.start_us(interval_us_);
}

void RotationFollower::publish() {
    pb::JobHealth health;
    *health.mutable_keys() = keys_.state();
    dispatcher_.send(pb::ACTOR_STATUS, message_of(std::move(health)));
}

void RotationFollower::ask(const Address& to, Message request, std::function<void(const Message&)> done) {
    dispatcher_.ask(to, std::move(request), kFollowerTimeoutUs,
                    [alive = std::weak_ptr(alive_), done = std::move(done)](const Message& reply) {
                        if (!alive.expired()) done(reply);
                    });
}

void RotationFollower::ask_status(const std::string& node,
                                  std::function<void(const pb::NodeStatus&, const pb::Status&)> done) {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    ask(node == node_id_ ? Address(pb::ACTOR_STATUS) : Address(node, pb::ACTOR_STATUS), message_of(request),
        [done = std::move(done)](const Message& reply) {
            const auto& lines = reply->cluster_status().nodes();
            done(lines.empty() ? pb::NodeStatus::default_instance() : lines[0], reply->request_failed().status());
        });
}

void RotationFollower::poll() {
    const bool refuses_callers = keys_.state().unconfirmed() && keys_.state().problem().empty();
    interval_us_ = std::min(interval_us_ + interval_us_ / 4, refuses_callers ? kUnconfirmedPollUs : kFollowerPollMaxUs);
    timer_.start_us(interval_us_);
    ask_status(node_id_, [this](const pb::NodeStatus& own, const pb::Status& /*failure*/) { on_own_status(own); });
}

void RotationFollower::on_own_status(const pb::NodeStatus& own) {
    const pb::RaftStatus& raft = own.raft();
    if (!own.has_keys()) publish();  // The StatusService has restarted.
    const bool is_committed = has_committed_configuration(raft, node_id_);
    // A node that is cut off keeps counting down by the last record that it has seen.
    follow(is_committed && !raft.configuration().voters().empty() ? raft.configuration().key_rotation() : committed_);
    // The node's own log may be behind.
    if (keys_.state().unconfirmed() && !raft.leader_id().empty()) {
        ask_status(raft.leader_id(), [this](const pb::NodeStatus& leader, const pb::Status& /*failure*/) {
            on_leader_status(leader.raft());
        });
    }
    if (keys_.waits_to_close()) close_in_turn(raft.configuration());
    probe_voters(raft);
    if (is_committed && raft.role() == pb::RoleChanged::LEADER) lead(raft.configuration());
}

void RotationFollower::follow(const pb::KeyRotation& committed) {
    if (committed.revision() != committed_.revision()) {
        committed_ = committed;
        next_gathering_us_ = 0;
        interval_us_ = kFollowerPollMinUs;
        timer_.start_us(interval_us_);
    }
    countdown_.observe(committed_, dispatcher_.now_us());
    const KeyStep step = next_key_step(committed_, keys_.state(), countdown_.left_us(dispatcher_.now_us()));
    if (step != KeyStep::kNone) keys_.take_step(step);
}

void RotationFollower::on_leader_status(const pb::RaftStatus& leader) {
    if (leader.role() != pb::RoleChanged::LEADER || leader.commit_index() < leader.configuration_index()) return;
    const pb::KeyRotation& record = leader.configuration().key_rotation();
    const KeyStep step = next_key_step(record, keys_.state(), std::nullopt);
    if (step == KeyStep::kSwitch || step == KeyStep::kRetire)
        return keys_.take_step(step);  // The next poll asks again.
    keys_.confirm_overlap();
}

// Members close their connections in the order of their IDs, so that only one connection in the cluster is down.
void RotationFollower::close_in_turn(const pb::RaftConfiguration& members) {
    std::string before;
    for (const std::string& id : members_of(members)) {
        if (id < node_id_ && std::ranges::count(committed_.skipped(), id) == 0) before = id;
    }
    if (before.empty() || dispatcher_.now_us() >= turn_us_) return keys_.begin_closing();
    ask_status(before, [this](const pb::NodeStatus& line, const pb::Status& /*failure*/) {
        if (line.keys().closing()) {
            turn_us_ = dispatcher_.now_us() + kTurnPatienceUs;
        } else if (line.has_keys() && line.keys().stage() == pb::NodeKeyState::STABLE) {
            keys_.begin_closing();
        }
    });
}

// A member that never got the new keys cannot read the log. All that it learns is that the others refuse it. Members
// that have missed a rotation are a minority, so they cannot make a member with current keys conclude the same.
void RotationFollower::probe_voters(const pb::RaftStatus& own) {
    if (!own.leader_id().empty()) return keys_.set_shut_out(false);
    if (is_probing_ || dispatcher_.now_us() < next_probe_us_) return;
    next_probe_us_ = dispatcher_.now_us() + kFollowerPollMaxUs / 2;
    std::set<std::string> voters(own.configuration().voters().begin(), own.configuration().voters().end());
    if (voters.empty()) {  // A non-voting data node does not know who votes until a leader tells it.
        for (const auto& member : transport_.members()) voters.insert(member.first);
        voters.insert(node_id_);
    }
    struct Tally {
        size_t ended = 0;
        size_t refused = 0;
        size_t answered = 0;
    };
    is_probing_ = true;
    const auto tally = std::make_shared<Tally>();
    for (const std::string& voter : voters) {
        ask_status(voter, [this, tally, size = voters.size()](const pb::NodeStatus& line, const pb::Status& failure) {
            if (failure.reason() == pb::Status::HANDSHAKE_REFUSED && ++tally->refused > size / 2)
                keys_.set_shut_out(true);
            if (!line.id().empty() && ++tally->answered > size / 2) keys_.set_shut_out(false);
            is_probing_ = ++tally->ended < size;
        });
    }
}

void RotationFollower::lead(const pb::RaftConfiguration& members) {
    const pb::KeyRotation& record = members.key_rotation();
    if (record.stage() == pb::KeyRotation::OVERLAP) return propose(members, pb::ClusterStatus());
    const bool needs_status = is_unfinished(record) || !record.skipped().empty();
    if (!needs_status || is_gathering_ || dispatcher_.now_us() < next_gathering_us_) return;
    const bool awaits_operator = record.stage() == pb::KeyRotation::DISTRIBUTING || !is_unfinished(record);
    if (awaits_operator && interval_us_ == kFollowerPollMaxUs)
        next_gathering_us_ = dispatcher_.now_us() + kIdleGatheringUs;
    is_gathering_ = true;
    ask(pb::ACTOR_STATUS, message_of(pb::ClusterStatusRequest()), [this, members](const Message& reply) {
        is_gathering_ = false;
        // A member that was added in the meantime has to take the step too.
        const auto& lines = reply->cluster_status().nodes();
        const auto own = std::ranges::find(lines, node_id_, &pb::NodeStatus::id);
        if (own != lines.end() && members_of(own->raft().configuration()) == members_of(members))
            propose(members, reply->cluster_status());
    });
}

// Raft refuses the proposal if the record has changed, or while it is busy. The next poll then decides again.
void RotationFollower::propose(const pb::RaftConfiguration& members, const pb::ClusterStatus& status) {
    const std::optional<pb::KeyRotation> next = next_rotation_record(
        members, status, {keys_.state(), countdown_.left_us(dispatcher_.now_us()), dispatcher_.wall_us()});
    if (!next) return;
    pb::ChangeMembership request;
    *request.mutable_key_rotation() = *next;
    ask(pb::ACTOR_RAFT, message_of(std::move(request)), [this](const Message& reply) {
        if (reply->has_membership_changed() && reply->membership_changed().status().code() == pb::STATUS_OK)
            timer_.start_us(kFollowerPollMinUs);
    });
}

}  // namespace sandstore

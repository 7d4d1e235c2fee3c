#include "services/cluster/group_client.h"

#include "actors/state/sessions.h"
#include "runtime/async/scope_exit.h"
#include "runtime/crc32c.h"
#include "runtime/message_of.h"
#include "runtime/request_trace.h"
#include "runtime/text.h"

namespace sandstore::cluster {
namespace {

constexpr uint64_t kAttemptTimeoutUs = 2'000'000;
constexpr int kRedirectsMax = 2;              // Without a pause between them.
constexpr int kCarefulGuesses = 5;            // Of the leader, among healthy nodes. They outlast a handover.
constexpr uint64_t kSlowAttemptUs = 150'000;  // After this time, the replicas are asked whether the leader has changed.
constexpr uint64_t kProbeTimeoutUs = 1'000'000;
constexpr uint64_t kReplicaAvoidedUs = 5'000'000;
constexpr size_t kGroupRequestsMax = 4096;

Message timed_out(const Retries& retries) {
    const std::string last = retries.last_error.empty() ? "" : str_cat(" (last error: ", retries.last_error, ")");
    return request_failed(pb::STATUS_DEADLINE_EXCEEDED, "no response before the timeout" + last);
}

// Only the state machine knows whether an earlier attempt was applied. These failures come from elsewhere.
void explain_outcome(const Message& reply, const Retries& retries, pb::Status* status) {
    const pb::StatusCode code = status->code();
    if (!retries.is_outcome_unknown) {
        if (code == pb::STATUS_DEADLINE_EXCEEDED) status->set_message("nothing was changed: " + status->message());
    } else if (reply->has_request_failed() || code == pb::STATUS_SESSION_EXPIRED || code == pb::STATUS_ENOSPC ||
               code == pb::STATUS_EIO) {
        if (code != pb::STATUS_DEADLINE_EXCEEDED) status->set_code(pb::STATUS_UNAVAILABLE);
        status->set_message("the outcome is unknown: " + status->message());
    }
}

}  // namespace

GroupClient::GroupClient(const World& world, std::function<void()> look_up)
    : world_(world),
      look_up_(std::move(look_up)),
      calls_(world, kSlowAttemptUs, [this](const std::string&) { probe_replicas(); }) {}

// --- Requests

Task<Message> GroupClient::ask(Message& request, Retries& retries) {
    const RequestWait wait(TimeUse::kMetadata);
    ++requests_;
    const ScopeExit leave([this] { --requests_; });
    Message reply;
    if (requests_ > kGroupRequestsMax) {
        reply = request_failed(pb::STATUS_RESOURCE_EXHAUSTED,
                               str_cat("too many concurrent requests to one range (limit ", kGroupRequestsMax, ")"));
    } else if (request->has_mutation()) {
        reply = co_await change(request, retries);
    } else {
        if (request->query().stale()) request->mutable_query()->set_any_node(true);
        reply = co_await deliver(request, retries);
    }
    const bool is_result = reply->has_query_result() || reply->has_mutation_result();
    if (is_result && status_of(reply).code() == pb::STATUS_OK) co_return reply;
    pb::Status status = status_of(reply);
    if (status.code() == pb::STATUS_OK) status = make_status(pb::STATUS_INTERNAL, "the reply has an unexpected type");
    if (request->has_mutation()) {
        explain_outcome(reply, retries, &status);
        *reply->mutable_mutation_result()->mutable_status() = std::move(status);
    } else {
        *reply->mutable_query_result()->mutable_status() = std::move(status);
    }
    co_return reply;
}

Task<Message> GroupClient::change(Message& request, Retries& retries) {
    pb::Mutation& mutation = *request->mutable_mutation();
    if (mutation.storage_access() != 0) request->set_storage_access(mutation.storage_access());
    mutation.clear_storage_access();
    if (!world_.mutation_mark.empty()) mutation.set_filler(world_.mutation_mark);
    while (true) {
        if (!session_ && !is_opening_) {
            Message opened = co_await open_session(retries);
            if (!session_) co_return opened;
        }
        // The group keeps a limited number of results for each session, and must still have the oldest one for a retry.
        const std::shared_ptr<Session> used = session_;
        if (!used ||
            (!used->unfinished.empty() && used->next_sequence - *used->unfinished.begin() >= kSessionResultsMax)) {
            const bool is_in_time = co_await session_changed_.wait(retries.backoff.deadline);
            if (!is_in_time) co_return timed_out(retries);
            continue;
        }
        const uint64_t sequence = *used->unfinished.insert(used->unfinished.end(), used->next_sequence++);
        const ScopeExit finish([&] {
            used->unfinished.erase(sequence);
            session_changed_.notify_all();
        });
        mutation.set_session_id(used->id);
        mutation.set_ticket(used->ticket);
        mutation.set_sequence(sequence);
        mutation.set_oldest_needed(*used->unfinished.begin());
        Message reply = co_await deliver(request, retries);
        const bool has_expired = status_of(reply).code() == pb::STATUS_SESSION_EXPIRED;
        if (has_expired && session_ == used) session_ = nullptr;
        if (!has_expired || retries.is_outcome_unknown) co_return reply;
    }
}

Task<Message> GroupClient::open_session(Retries& retries) {
    is_opening_ = true;
    const ScopeExit finish([this] {
        is_opening_ = false;
        session_changed_.notify_all();
    });
    Message request;
    request->mutable_mutation()->mutable_open_session();
    Message reply = co_await deliver(request, retries);
    if (reply->has_mutation_result() && status_of(reply).code() == pb::STATUS_OK) {
        session_ = std::make_shared<Session>();
        session_->id = reply->mutation_result().session_id();
        session_->ticket = reply->mutation_result().ticket();
    }
    co_return reply;
}

// Returns the first reply that another attempt would not change.
Task<Message> GroupClient::deliver(const Message& request, Retries& retries) {
    const bool is_stale = request->query().stale() && !data_replicas_.empty();
    const bool is_write = request->mutation().session_id() != 0;
    const LocalAddress files{pb::ACTOR_FILES, record_.id()};
    const uint64_t began_us = world_.dispatcher.now_us();
    for (int redirects = 0, guesses = 0;;) {
        if (retries.guard) co_await retries.guard();
        if (is_dropped) co_return request_failed(pb::STATUS_ESTALE, "the table was dropped");
        const uint64_t allowance_us = request->has_mutation() ? world_.dispatcher.peers().write_allowance_us() : 0;
        const uint64_t timeout_us = std::min(kAttemptTimeoutUs + allowance_us, retries.backoff.deadline.left_us());
        if (timeout_us == 0) co_return timed_out(retries);
        if (world_.dispatcher.now_us() > began_us + kCutOffPatienceUs && is_cut_off()) {
            retries.last_error = kCutOff;
            co_return timed_out(retries);
        }
        const std::string node = is_stale ? data_replicas(Order::kRead).front() : leader_;
        Message reply = co_await calls_.ask(node, files, request.clone(), timeout_us);
        const pb::Status& status = status_of(reply);
        if (is_stale && status.code() != pb::STATUS_OK) note_failure(node);
        const bool is_unanswered =
            status.code() == pb::STATUS_UNAVAILABLE || status.code() == pb::STATUS_DEADLINE_EXCEEDED;
        const bool is_overloaded = status.code() == pb::STATUS_RESOURCE_EXHAUSTED;
        if (!is_unanswered && !is_overloaded && status.code() != pb::STATUS_NOT_LEADER) co_return reply;
        if (is_write && is_unanswered && !reply->request_failed().not_sent()) retries.is_outcome_unknown = true;
        const bool is_redirected = !is_overloaded && follow_hint(node, status);
        // A redirect is only a step towards the leader, so it must not hide why the leader has failed.
        // Nor must an attempt that the deadline has cut short.
        const bool is_cut_short =
            status.code() == pb::STATUS_DEADLINE_EXCEEDED && redirects == 0 && retries.backoff.deadline.left_us() == 0;
        if (((is_unanswered || !is_redirected) && !is_cut_short) || retries.last_error.empty())
            retries.last_error = str_cat(node, ": ", status.message());
        if (is_redirected && ++redirects <= kRedirectsMax) continue;
        redirects = 0;
        if (!is_overloaded) look_up_();
        if (!is_overloaded && leader_ == node) {
            const bool is_careful = ++guesses <= kCarefulGuesses;
            try_next_replica();
            const bool is_impaired = world_.dispatcher.peers().rank_for_chunks(leader_) == PeerTable::Rank::kImpaired;
            if (is_careful && is_impaired) try_next_replica();
        }
        co_await retries.backoff.pause(uint64_t{status.retry_after_ms()} * 1000);
    }
}

// --- Finding the leader

bool GroupClient::is_cut_off() const {
    const PeerTable& peers = world_.dispatcher.peers();
    const auto is_lost = [&peers](const pb::GroupReplica& replica) { return peers.peer(replica.node()).lost(); };
    return peers.view().cut_off() && 2 * std::ranges::count_if(record_.replicas(), is_lost) >= record_.replicas_size();
}

// Returns whether the guess has moved away from `node`, by its hint or through a concurrent request.
bool GroupClient::follow_hint(const std::string& node, const pb::Status& status) {
    if (leader_ == node && !status.leader_id().empty()) {
        const bool is_stranger = world_.is_outside && !world_.nodes.contains(status.leader_id());
        leader_ = is_stranger ? "@" + status.leader_address() : status.leader_id();
    }
    return leader_ != node;
}

void GroupClient::try_next_replica() {
    const auto& replicas = record_.replicas();
    const auto position = std::ranges::find(replicas, leader_, &pb::GroupReplica::node) - replicas.begin();
    if (!replicas.empty()) leader_ = replicas[static_cast<int>(position + 1) % replicas.size()].node();
}

void GroupClient::probe_replicas() {
    if (world_.is_outside) return;  // Only peers may ask for a replica's role.
    for (const pb::GroupReplica& replica : record_.replicas()) probes_.add(ask_who_leads(replica.node()));
}

Task<> GroupClient::ask_who_leads(std::string node) {
    const LocalAddress raft{pb::ACTOR_RAFT, record_.id()};
    Message query = message_of(pb::RaftStatusRequest());
    const Message reply = co_await ask_once(world_, node, raft, std::move(query), kProbeTimeoutUs);
    const pb::RaftStatus& status = reply->raft_status();
    if (status.role() != pb::RoleChanged::LEADER || status.term() < leader_term_) co_return;
    leader_ = node;
    leader_term_ = status.term();
    calls_.fail([&node](const std::string& asked, uint64_t) { return asked != node; }, "the leader has changed");
}

// --- Replicas

void GroupClient::update(const pb::Group& record) {
    listed_us = world_.dispatcher.now_us();
    is_dropped = false;
    if (record.id() == record_.id() && record.epoch() == record_.epoch()) return;
    record_ = record;
    data_replicas_.clear();
    for (const pb::GroupReplica& replica : record.replicas()) {
        if (!replica.witness()) data_replicas_.push_back({replica.node(), replica.phase() == pb::GroupReplica::COMES});
    }
    // Rendezvous hashing spreads the groups over the nodes, and keeps a group's first node when others come and go.
    std::ranges::stable_sort(data_replicas_, {}, [&record](const Replica& replica) {
        return std::pair(replica.is_joining, mix64(uint64_t{record.id()} << 32 | crc32c(replica.node)));
    });
    is_local_ = std::ranges::count(record.replicas(), world_.dispatcher.node_id(), &pb::GroupReplica::node) > 0;
    if (std::ranges::count(record.replicas(), leader_, &pb::GroupReplica::node) > 0) return;
    leader_term_ = 0;
    if (!data_replicas_.empty()) leader_ = data_replicas(Order::kRead).front();
}

std::vector<std::string> GroupClient::data_replicas(Order order) {
    const uint64_t now_us = world_.dispatcher.now_us();
    std::vector<std::pair<uint64_t, const std::string*>> ranked;
    for (Replica& replica : data_replicas_) {
        const bool is_down = world_.is_down(replica.node);
        // It will need a moment to start. A restart may be too quick for any request to see the node down.
        if (is_down || world_.dispatcher.peers().peer(replica.node).condition().stopping())
            replica.avoided_until_us = now_us + kReplicaAvoidedUs;
        const PeerTable::Rank health = world_.dispatcher.peers().rank_for_replicas(replica.node);
        const bool is_preferred =
            order == Order::kWrite && replica.node == leader_ && health < PeerTable::Rank::kImpaired;
        uint64_t rank =
            is_preferred ? 0 : 1 + static_cast<uint64_t>(replica.is_joining ? PeerTable::Rank::kUnreachable : health);
        if (now_us < replica.avoided_until_us) rank = replica.avoided_until_us + is_down;
        ranked.emplace_back(order == Order::kStable ? 0 : rank, &replica.node);
    }
    std::ranges::stable_sort(ranked, {}, [](const auto& one) { return one.first; });
    std::vector<std::string> nodes;
    nodes.reserve(ranked.size());
    for (const auto& [rank, node] : ranked) nodes.push_back(*node);
    return nodes;
}

void GroupClient::note_failure(const std::string& node) {
    const auto replica = std::ranges::find(data_replicas_, node, &Replica::node);
    if (replica != data_replicas_.end()) replica->avoided_until_us = world_.dispatcher.now_us() + kReplicaAvoidedUs;
    look_up_();
}

void GroupClient::note_success(const std::string& node, const std::string& leader) {
    if (!leader.empty()) leader_ = leader;
    const auto replica = std::ranges::find(data_replicas_, node, &Replica::node);
    if (replica != data_replicas_.end()) replica->avoided_until_us = 0;
}

}  // namespace sandstore::cluster

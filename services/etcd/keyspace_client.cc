#include "services/etcd/keyspace_client.h"

#include <algorithm>

#include "actors/keyspace/keyspace_table.h"
#include "actors/state/sessions.h"
#include "actors/state/state_hasher.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/etcd/scope_exit.h"

namespace sandstore::etcd {
namespace {

constexpr uint64_t kAttemptTimeoutUs = 3'000'000;
constexpr uint64_t kPauseMinUs = 2'000;
constexpr uint64_t kPauseMaxUs = 50'000;
constexpr int kRedirectsMax = 2;              // Without a pause between them.
constexpr uint64_t kSlowAttemptUs = 150'000;  // After this time, the replicas are asked whether the leader has changed.
constexpr uint64_t kSuperviseEveryUs = 100'000;
constexpr uint64_t kProbeTimeoutUs = 1'000'000;
constexpr uint64_t kLookupEveryUs = 250'000;
constexpr uint64_t kLocalReadTimeoutUs = 250'000;
constexpr uint64_t kAvoidLocalUs = 5'000'000;

bool is_idle(const std::optional<Task<>>& task) {
    return !task || task->is_done();
}

[[noreturn]] void fail_with_unknown_outcome(std::string_view why) {
    fail(Code::kUnavailable, kTimedOut, str_cat("the write may or may not have been applied: ", why));
}

}  // namespace

uint64_t member_id_of(std::string_view node_id) {
    return StateHasher(StateHasher::Kind::kGroup).add(node_id).value();
}

Etcd::Header KeyspaceClient::header(int64_t revision) const {
    Etcd::Header header;
    header.set_cluster_id(cluster_id_);
    header.set_member_id(member_id_of(world_.dispatcher.node_id()));
    header.set_revision(revision);
    header.set_raft_term(term_seen_);
    return header;
}

void KeyspaceClient::note(const pb::KeyspaceResult& result) {
    revision_seen_ = std::max(revision_seen_, result.revision());
    term_seen_ = std::max(term_seen_, result.term());
}

// --- Writes ----------------------------------------------------------------------------------------------------------

Task<pb::KeyspaceResult> KeyspaceClient::change(pb::ChangeKeyspace request, Guard guard) {
    Retries retries{.until_us = now_us() + kTimeoutUs, .guard = std::move(guard)};
    Message message;
    pb::Mutation& mutation = *message->mutable_mutation();
    *mutation.mutable_change_keyspace() = std::move(request);
    while (true) {
        const std::shared_ptr<Session> used = co_await session(retries);
        const uint64_t sequence = used->next_sequence++;
        used->unfinished.insert(sequence);
        const ScopeExit finish([&] { used->unfinished.erase(sequence); });
        mutation.set_session_id(used->id);
        mutation.set_sequence(sequence);
        mutation.set_oldest_needed(*used->unfinished.begin());
        Message reply = co_await ask_leader(message.clone(), used->group, retries);
        const pb::Status& status = s3::status_of(reply);
        if (status.code() == pb::STATUS_OK) {
            note(reply->mutation_result().keyspace());
            co_return std::move(*reply->mutable_mutation_result()->mutable_keyspace());
        }
        if (status.code() == pb::STATUS_SESSION_EXPIRED && session_ == used) session_ = nullptr;
        if (retries.outcome_unknown) fail_with_unknown_outcome(status.message());
        if (status.code() != pb::STATUS_SESSION_EXPIRED) demand(status);
    }
}

// The group keeps a limited number of results for each session, and must still have the oldest one for a retry.
Task<std::shared_ptr<KeyspaceClient::Session>> KeyspaceClient::session(Retries& retries) {
    while (true) {
        if (session_ == nullptr) {
            if (is_idle(opening_)) opening_.emplace(open_session());
        } else if (session_->unfinished.empty() ||
                   session_->next_sequence - *session_->unfinished.begin() < kSessionResultsMax) {
            co_return session_;
        }
        co_await pause(retries);
        if (session_ == nullptr && session_error_) throw Error(*session_error_);
    }
}

Task<> KeyspaceClient::open_session() {
    session_error_.reset();
    Retries retries{.until_us = now_us() + kTimeoutUs, .guard = {}};
    Message request;
    request->mutable_mutation()->mutable_open_session();
    try {
        const Message reply = co_await ask_leader(std::move(request), 0, retries);
        demand(s3::status_of(reply));
        session_ = std::make_shared<Session>();
        session_->group = group_;
        session_->id = reply->mutation_result().session_id();
    } catch (const Error& error) {
        if (error.code != Code::kUnavailable) session_error_ = error;
    }
}

// --- Reads -----------------------------------------------------------------------------------------------------------

bool KeyspaceClient::uses_local_replica() const {
    return now_us() >= avoid_local_until_us_ && std::ranges::count(replicas_, world_.dispatcher.node_id()) > 0;
}

void KeyspaceClient::avoid_local_replica() {
    avoid_local_until_us_ = now_us() + kAvoidLocalUs;
}

Task<pb::KeyspaceResult> KeyspaceClient::read(pb::ReadKeyspace request, bool allow_stale, Guard guard) {
    Retries retries{.until_us = now_us() + kTimeoutUs, .guard = std::move(guard)};
    Message message;
    *message->mutable_query()->mutable_read_keyspace() = std::move(request);
    if (allow_stale && revision_seen_ != 0 && uses_local_replica()) {
        co_await run_guard(retries);
        const Awaited<Message> answer;
        world_.dispatcher.ask(Address(pb::ACTOR_STATE_MACHINE, group_), message.clone(), kLocalReadTimeoutUs,
                              answer.callback());
        Message reply = co_await answer;
        const pb::KeyspaceResult& result = reply->query_result().keyspace();
        if (result.revision() >= revision_seen_ && result.term() >= term_seen_ &&
            result.refusal() != pb::KeyspaceResult::NOT_OPEN && reply->has_query_result()) {
            note(result);
            co_return std::move(*reply->mutable_query_result()->mutable_keyspace());
        }
    }
    for (bool has_opened = false;; has_opened = true) {
        Message reply = co_await ask_leader(message.clone(), 0, retries);
        demand(s3::status_of(reply));
        pb::KeyspaceResult& result = *reply->mutable_query_result()->mutable_keyspace();
        if (result.refusal() != pb::KeyspaceResult::NOT_OPEN || has_opened) {
            result.set_lease_left_us(result.lease_left_us() -
                                     std::min(result.lease_left_us(), reply->query_result().clock_age_us()));
            note(result);
            co_return std::move(result);
        }
        pb::ChangeKeyspace open;
        open.set_open(true);
        co_await change(std::move(open));
    }
}

Task<std::optional<pb::KeyspaceResult>> KeyspaceClient::read_events(pb::ReadKeyspace::Events events, uint64_t wait_us) {
    Message message;
    *message->mutable_query()->mutable_read_keyspace()->mutable_events() = std::move(events);
    const uint32_t group = group_;
    const Address replica =
        uses_local_replica() ? Address(pb::ACTOR_STATE_MACHINE, group) : Address(leader_, pb::ACTOR_FILES, group);
    const Awaited<Message> answer;
    world_.dispatcher.ask(replica, std::move(message), wait_us, answer.callback());
    Message reply = co_await answer;
    if (group != group_ || !reply->query_result().has_keyspace()) co_return std::nullopt;
    const pb::KeyspaceResult::Refusal refusal = reply->query_result().keyspace().refusal();
    if (refusal != pb::KeyspaceResult::NONE && refusal != pb::KeyspaceResult::COMPACTED) co_return std::nullopt;
    note(reply->query_result().keyspace());
    co_return std::move(*reply->mutable_query_result()->mutable_keyspace());
}

// --- Retries ---------------------------------------------------------------------------------------------------------

// Returns the first reply that another attempt would not change. A non-zero `session_group` is the only group that
// knows the request's session.
Task<Message> KeyspaceClient::ask_leader(Message request, uint32_t session_group, Retries& retries) {
    for (int redirects = 0;;) {
        while (group_ == 0) {
            refresh_route();
            co_await pause(retries);
            if (group_ == 0 && route_error_) throw Error(*route_error_);
        }
        co_await run_guard(retries);
        if (session_group != 0 && session_group != group_) {
            co_return request_failed(pb::STATUS_SESSION_EXPIRED, "the table was dropped");
        }
        if (now_us() >= retries.until_us) co_await pause(retries);
        const std::string node = leader_;
        const uint32_t group = group_;
        Message reply =
            co_await attempt(node, request.clone(), std::min(kAttemptTimeoutUs, retries.until_us - now_us()));
        const pb::Status& status = s3::status_of(reply);
        const bool is_unanswered =
            status.code() == pb::STATUS_UNAVAILABLE || status.code() == pb::STATUS_DEADLINE_EXCEEDED || group != group_;
        if (!is_unanswered && status.code() != pb::STATUS_NOT_LEADER &&
            status.code() != pb::STATUS_RESOURCE_EXHAUSTED) {
            co_return reply;
        }
        retries.last_error = str_cat(node, ": ", status.message());
        retries.outcome_unknown |= is_unanswered && session_group != 0 && !reply->request_failed().not_sent();
        if (!status.leader_id().empty() && leader_ == node) leader_ = status.leader_id();
        if (leader_ != node && ++redirects <= kRedirectsMax) continue;
        redirects = 0;
        if (status.code() != pb::STATUS_RESOURCE_EXHAUSTED) try_another_node(node);
        refresh_route();
        co_await pause(retries);
    }
}

Task<Message> KeyspaceClient::attempt(std::string node, Message request, uint64_t timeout_us) {
    const Awaited<Message> answer;
    const uint64_t id = next_attempt_++;
    attempts_.emplace(id, Attempt{node, now_us(), answer.callback()});
    const ScopeExit forget([&] { attempts_.erase(id); });
    if (is_idle(supervisor_)) supervisor_.emplace(supervise());
    world_.dispatcher.ask(Address(node, pb::ACTOR_FILES, group_), std::move(request), timeout_us, answer.callback());
    co_return co_await answer;
}

// Throws if the call is out of time.
Task<> KeyspaceClient::pause(Retries& retries) {
    retries.pause_us = std::clamp(2 * retries.pause_us, kPauseMinUs, kPauseMaxUs);
    if (now_us() + retries.pause_us >= retries.until_us) {
        if (retries.outcome_unknown) fail_with_unknown_outcome(retries.last_error);
        fail(Code::kUnavailable, kNoLeader, retries.last_error);
    }
    co_await world_.sleep(retries.pause_us);
}

Task<> KeyspaceClient::run_guard(Retries& retries) {
    try {
        if (retries.guard) co_await retries.guard();
    } catch (const Error& error) {
        if (retries.outcome_unknown) fail_with_unknown_outcome(error.outcome().message());
        throw;
    }
}

// --- Finding the leader ----------------------------------------------------------------------------------------------

void KeyspaceClient::try_another_node(const std::string& failed) {
    if (leader_ != failed || replicas_.empty()) return;
    const auto position = static_cast<size_t>(std::ranges::find(replicas_, failed) - replicas_.begin());
    leader_ = replicas_[(position + 1) % replicas_.size()];
}

// A leader that is cut off sends no error. Its attempts would wait out their timeouts long after the election.
Task<> KeyspaceClient::supervise() {
    while (!attempts_.empty()) {
        co_await world_.sleep(kSuperviseEveryUs);
        if (attempts_.empty() || now_us() < attempts_.begin()->second.since_us + kSlowAttemptUs) continue;
        for (const std::string& node : std::vector(replicas_)) probes_.add(ask_who_leads(node));
    }
}

Task<> KeyspaceClient::ask_who_leads(std::string node) {
    const uint32_t group = group_;
    const Awaited<Message> answer;
    world_.dispatcher.ask(Address(node, pb::ACTOR_RAFT, group), message_of(pb::RaftStatusRequest()), kProbeTimeoutUs,
                          answer.callback());
    const Message reply = co_await answer;
    const pb::RaftStatus& raft = reply->raft_status();
    if (group != group_ || raft.role() != pb::RoleChanged::LEADER || raft.term() < leader_term_) co_return;
    leader_ = node;
    leader_term_ = raft.term();
    std::vector<uint64_t> misdirected;
    for (const auto& [id, sent] : attempts_) {
        if (sent.node != node) misdirected.push_back(id);
    }
    for (const uint64_t id : misdirected) {
        const auto found = attempts_.extract(id);
        if (found) found.mapped().end(request_failed(pb::STATUS_UNAVAILABLE, "the leader has changed"));
    }
}

void KeyspaceClient::refresh_route() {
    if (!is_idle(lookup_) || now_us() < next_lookup_us_) return;
    next_lookup_us_ = now_us() + kLookupEveryUs;
    lookup_.emplace(find_route());
}

Task<> KeyspaceClient::find_route() {
    route_error_.reset();
    try {
        std::vector<pb::Group> groups = co_await router_.groups(keyspace::kTable);
        if (groups.empty()) {
            Message request;
            request->mutable_mutation()->mutable_make_table()->set_name(keyspace::kTable);
            co_await router_.ask_root(std::move(request), pb::STATUS_EEXIST);
            groups = co_await router_.groups(keyspace::kTable);
        }
        for (const pb::Group& group : groups) {
            if (group.range().from().empty() && group.gone_at_us() == 0) use_route(group);
        }
    } catch (const s3::Error& error) {
        if (error.code == s3::kUnavailable || error.code == s3::kSlowDown) co_return;
        const std::string why = str_cat("cannot create the table ", keyspace::kTable, ": ", error.what());
        route_error_ = error.code == s3::kInsufficientStorage ? Error(Code::kResourceExhausted, kNoSpace, why)
                                                              : Error(Code::kFailedPrecondition, why);
    }
}

void KeyspaceClient::use_route(const pb::Group& group) {
    replicas_.clear();
    for (const pb::GroupReplica& replica : group.replicas()) replicas_.push_back(replica.node());
    if (group.id() == group_ || replicas_.empty()) return;
    group_ = group.id();
    // A table that is created again has other revisions, so clients must see it as another etcd cluster.
    StateHasher identity(StateHasher::Kind::kGroup);
    for (const pb::RaftStorage& founder : group.founders()) identity.add(founder.storage());
    cluster_id_ = identity.add(group.id()).value();
    leader_ = uses_local_replica() ? world_.dispatcher.node_id() : replicas_.front();
    leader_term_ = term_seen_ = 0;
    revision_seen_ = 0;
    session_ = nullptr;
}

}  // namespace sandstore::etcd

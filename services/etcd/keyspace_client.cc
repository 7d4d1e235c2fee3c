#include "services/etcd/keyspace_client.h"

#include <algorithm>

#include "actors/keyspace/keyspace_table.h"
#include "actors/state/state_hasher.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore::etcd {
namespace {

constexpr uint64_t kLocalReadTimeoutUs = 250'000;
constexpr uint64_t kAvoidLocalUs = 5'000'000;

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
    is_indexed_ |= result.indexed();
    bounds_results_ |= result.bounds_results();
}

Task<pb::KeyspaceResult> KeyspaceClient::change(pb::ChangeKeyspace request, Guard guard) {
    cluster::Retries retries(Deadline(router_, kTimeoutUs + world_.dispatcher.peers().write_allowance_us()),
                             std::move(guard));
    Message message;
    *message->mutable_mutation()->mutable_change_keyspace() = std::move(request);
    while (true) {
        const bool has_limits = is_indexed_ && limits_.quota_bytes() != 0;
        if (has_limits) *message->mutable_mutation()->mutable_change_keyspace()->mutable_limits() = limits_;
        Message reply = co_await ask(message, retries);
        pb::KeyspaceResult& result = *reply->mutable_mutation_result()->mutable_keyspace();
        note(result);
        has_seen_current_state_ = true;
        const bool has_met_old_quota = result.refusal() == pb::KeyspaceResult::NO_SPACE && !has_limits && is_indexed_;
        if (!has_met_old_quota || limits_.quota_bytes() == 0) co_return std::move(result);
    }
}

Task<pb::KeyspaceResult> KeyspaceClient::keep_alive(int64_t lease, Guard guard) {
    pb::ReadKeyspace query;
    query.mutable_time_to_live()->set_id(lease);
    query.set_renews(true);
    pb::KeyspaceResult result = co_await read(std::move(query), false, guard);
    if (result.renewed() || result.refusal() == pb::KeyspaceResult::LEASE_NOT_FOUND) {
        result.clear_refusal();
        result.mutable_lease()->set_id(lease);
        result.mutable_lease()->set_ttl(result.lease().grantedttl());
        result.mutable_lease()->clear_grantedttl();
        co_return result;
    }
    pb::ChangeKeyspace logged;
    logged.mutable_keep_alive()->set_id(lease);
    co_return co_await change(std::move(logged), std::move(guard));
}

bool KeyspaceClient::uses_local_replica() const {
    if (!group_ || !group_->is_local()) return false;
    return is_cut_off() || (now_us() >= avoid_local_until_us_ && world_.dispatcher.peers().trusts_own_replicas());
}

void KeyspaceClient::avoid_local_replica() {
    avoid_local_until_us_ = now_us() + kAvoidLocalUs;
}

Task<pb::KeyspaceResult> KeyspaceClient::read(pb::ReadKeyspace request, bool allow_stale, Guard guard) {
    cluster::Retries retries(Deadline(router_, kTimeoutUs), std::move(guard));
    Message message;
    *message->mutable_query()->mutable_read_keyspace() = std::move(request);
    if (allow_stale && !group_ && is_cut_off()) {
        const cluster::Location known = co_await router_.locate(keyspace::kTable, cluster::GroupClient::Order::kRead);
        if (known.group && !group_) use_group(known.group);
    }
    if (allow_stale && (revision_seen_ != 0 || is_cut_off()) && uses_local_replica()) {
        if (retries.guard) co_await retries.guard();
        const Awaited<Message> answer;
        world_.dispatcher.ask(Address(pb::ACTOR_STATE_MACHINE, group()), message.clone(), kLocalReadTimeoutUs,
                              answer.callback());
        Message reply = co_await answer;
        const pb::KeyspaceResult& result = reply->query_result().keyspace();
        // The client may have its revision from another node, which is ahead of this replica.
        const bool is_current = result.revision() >= revision_seen_ && result.term() >= term_seen_;
        if ((is_current || is_cut_off()) && result.refusal() != pb::KeyspaceResult::FUTURE_REVISION &&
            result.refusal() != pb::KeyspaceResult::NOT_OPEN && reply->has_query_result()) {
            note(result);
            co_return std::move(*reply->mutable_query_result()->mutable_keyspace());
        }
    }
    // Only the leader knows the leases, and the other queries keep leader() up to date.
    const pb::ReadKeyspace& query = message->query().read_keyspace();
    if ((query.has_page() || query.has_txn()) && uses_local_replica() && !group_->is_dropped) {
        if (retries.guard) co_await retries.guard();
        const uint32_t asked = group();
        std::optional<Message> reply = co_await local_reads_.read(asked, message.clone());
        if (reply && asked == group() &&
            (*reply)->query_result().keyspace().refusal() != pb::KeyspaceResult::NOT_OPEN) {
            note((*reply)->query_result().keyspace());
            co_return std::move(*(*reply)->mutable_query_result()->mutable_keyspace());
        }
    }
    for (bool has_opened = false;; has_opened = true) {
        Message reply = co_await ask(message, retries);
        pb::KeyspaceResult& result = *reply->mutable_query_result()->mutable_keyspace();
        if (result.refusal() != pb::KeyspaceResult::NOT_OPEN || has_opened) {
            result.set_lease_left_us(result.lease_left_us() -
                                     std::min(result.lease_left_us(), reply->query_result().clock_age_us()));
            note(result);
            has_seen_current_state_ = true;
            co_return std::move(result);
        }
        pb::ChangeKeyspace open;
        open.set_open(true);
        co_await change(std::move(open));
    }
}

Task<std::optional<pb::KeyspaceResult>> KeyspaceClient::read_events(pb::ReadKeyspace::Events events, uint64_t wait_us,
                                                                    bool continues) {
    Message message;
    message->mutable_query()->mutable_read_keyspace()->set_continues(continues);
    *message->mutable_query()->mutable_read_keyspace()->mutable_events() = std::move(events);
    const uint32_t asked = group();
    const Address replica =
        uses_local_replica() ? Address(pb::ACTOR_STATE_MACHINE, asked) : Address(leader(), pb::ACTOR_FILES, asked);
    const Awaited<Message> answer;
    world_.dispatcher.ask(replica, std::move(message), wait_us, answer.callback());
    Message reply = co_await answer;
    if (asked != group() || !reply->query_result().has_keyspace()) co_return std::nullopt;
    const pb::KeyspaceResult::Refusal refusal = reply->query_result().keyspace().refusal();
    if (refusal != pb::KeyspaceResult::NONE && refusal != pb::KeyspaceResult::COMPACTED) co_return std::nullopt;
    note(reply->query_result().keyspace());
    co_return std::move(*reply->mutable_query_result()->mutable_keyspace());
}

Task<std::optional<KeyspaceClient::Replica>> KeyspaceClient::local_replica() {
    const cluster::Location known = co_await router_.locate(keyspace::kTable, cluster::GroupClient::Order::kRead);
    if (known.group && !group_) use_group(known.group);
    if (!group_ || group_->is_dropped || !group_->is_local()) co_return std::nullopt;
    const LocalAddress machine{pb::ACTOR_STATE_MACHINE, group()};
    const LocalAddress raft{pb::ACTOR_RAFT, group()};
    Message query;
    query->mutable_query()->mutable_read_keyspace();
    // A healthy follower first applies what is committed.
    std::optional<Message> reply = co_await local_reads_.read(group(), query.clone());
    const bool is_confirmed = reply.has_value();
    if (!reply) reply = co_await cluster::ask_once(world_, "", machine, std::move(query), kTimeoutUs / 4);
    const pb::QueryResult& result = (*reply)->query_result();
    const Message role = co_await cluster::ask_once(world_, "", raft, message_of(pb::RaftStatusRequest()), kTimeoutUs);
    if (!result.has_keyspace() || result.keyspace().refusal() != pb::KeyspaceResult::NONE || !role->has_raft_status() ||
        raft.instance != group())
        co_return std::nullopt;
    has_seen_current_state_ |= is_confirmed;
    // A Raft node that is still recovering its log reports a last index of 0.
    const uint64_t last_index = std::max<uint64_t>(role->raft_status().last_index(), 1);
    const bool may_be_replaying = !has_seen_current_state_ && result.keyspace().applied_index() < last_index;
    if (!may_be_replaying) note(result.keyspace());
    co_return Replica{role->raft_status(), result.keyspace(), may_be_replaying};
}

// Returns a reply whose status is OK.
Task<Message> KeyspaceClient::ask(Message& request, cluster::Retries& retries) {
    try {
        while (true) {
            if (!group_ || group_->is_dropped) co_await find_group(retries.backoff.deadline);
            const cluster::GroupPointer group = group_;
            Message reply = co_await group->ask(request, retries);
            const pb::Status& status = cluster::status_of(reply);
            if (status.code() == pb::STATUS_OK) co_return reply;
            if (status.code() == pb::STATUS_DEADLINE_EXCEEDED) fail(Code::kUnavailable, kNoLeader, retries.last_error);
            if (retries.is_outcome_unknown || !group->is_dropped) demand(status);
        }
    } catch (const Error& error) {
        if (!retries.is_outcome_unknown) throw;
        fail(Code::kUnavailable, kTimedOut,
             str_cat("the write may or may not have been applied: ",
                     error.reason.empty() ? error.what() : error.reason));
    }
}

Task<> KeyspaceClient::find_group(Deadline deadline) {
    cluster::GroupPointer found;
    try {
        for (bool is_missing = false; !found; is_missing = true) {
            if (is_missing) co_await router_.create_table(keyspace::kTable, deadline.left_us() + 1);
            found = co_await router_.find(keyspace::kTable, "", deadline);
        }
    } catch (const cluster::Error& error) {
        if (error.code == cluster::kUnavailable || error.code == cluster::kOverloaded)
            fail(Code::kUnavailable, kNoLeader, error.what());
        const std::string why = str_cat("cannot create the table ", keyspace::kTable, ": ", error.what());
        if (error.code == cluster::kNoSpace) fail(Code::kResourceExhausted, kNoSpace, why);
        fail(Code::kFailedPrecondition, why);
    }
    use_group(found);
}

void KeyspaceClient::use_group(const cluster::GroupPointer& found) {
    if (std::exchange(group_, found) == found) return;
    // A table that is created again has other revisions, so clients must see it as another etcd cluster.
    StateHasher identity(StateHasher::Kind::kGroup);
    for (const pb::RaftStorage& founder : found->record().founders()) identity.add(founder.storage());
    cluster_id_ = identity.add(group()).value();
    term_seen_ = 0;
    revision_seen_ = 0;
    bounds_results_ = false;
}

}  // namespace sandstore::etcd

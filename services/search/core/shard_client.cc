// ShardClient: failover and retries, and all requests but writes.
#include "services/search/core/shard_client.h"

#include <algorithm>

#include "actors/table/search_tables.h"
#include "runtime/async/scope_exit.h"
#include "runtime/status_reason.h"
#include "search/index/index_definition.h"
#include "services/cluster/router.h"
#include "services/search/core/node_caller.h"
#include "services/search/core/shard_delivery.h"

namespace sandstore::search {
namespace {

using ReplicaOrder = cluster::GroupClient::Order;

constexpr uint64_t kShardPauseMinUs = 5'000;
constexpr uint64_t kShardPauseMaxUs = 200'000;
// A node that has just restarted may lose a request, so the first attempt is short. Repeating a write is harmless.
constexpr uint64_t kWriteAttemptMinUs = 3'000'000;
constexpr uint64_t kWriteAttemptMaxUs = 15'000'000;
constexpr uint64_t kOverloadPatienceUs = 10'000'000;  // Waiting slows a fast writer down, which a 429 does less gently.
constexpr uint64_t kGetRetryUs = 5'000'000;
constexpr uint64_t kReplicasKnownUs = 2'000'000;
constexpr size_t kIdsPerGetMax = 1000;
constexpr size_t kSentIdBytesMax = 1024;

pb::ShardCall::Kind shard_call_kind(ShardRequest::Kind kind, bool realtime) {
    switch (kind) {
        case ShardRequest::Kind::kWrite:
            return pb::ShardCall::WRITE;
        case ShardRequest::Kind::kGet:
            return realtime ? pb::ShardCall::GET : pb::ShardCall::SEARCH;
        case ShardRequest::Kind::kSearch:
            return pb::ShardCall::SEARCH;
        case ShardRequest::Kind::kStats:
            return pb::ShardCall::LOCAL;
        case ShardRequest::Kind::kExport:
            return pb::ShardCall::GET;
        default:
            return pb::ShardCall::MAINTAIN;
    }
}

bool is_shard_refusal(pb::StatusCode code) {
    return code == pb::STATUS_RESOURCE_EXHAUSTED || code == pb::STATUS_ENOSPC;
}

// What the failed attempts of one request have shown.
class ShardFailures {
 public:
    void note(const std::string& node, const pb::Status& status, bool may_be_applied) {
        const pb::StatusCode code = status.code();
        const bool is_refusal = is_shard_refusal(code);
        if (may_be_applied && !is_refusal && code != pb::STATUS_ENOENT && doubt_.empty())
            doubt_ = str_cat(node, ": ", status.message());
        // A replica that refuses says more than one that is down.
        if (refusal_ != pb::STATUS_OK && !is_refusal) return;
        refusal_ = is_refusal ? code : pb::STATUS_OK;
        why_ = str_cat(node, ": ", status.message());
    }
    void begin_round() { refusal_ = pb::STATUS_OK; }
    pb::StatusCode refusal() const { return refusal_; }
    bool may_have_effect() const { return !doubt_.empty(); }

    Error error(const IndexDefinition& index, uint32_t shard, bool is_write) const {
        const std::string name = str_cat("[", index.name, "][", shard, "] ");
        const bool is_unknown = is_write && may_have_effect();
        if (refusal_ == pb::STATUS_ENOSPC && !is_unknown)
            return {429, "cluster_block_exception", str_cat(name, "has no room for writes (", why_, ")")};
        if (refusal_ != pb::STATUS_OK && !is_unknown)
            return {429, "rejected_execution_exception", str_cat(name, "rejected the request (", why_, ")")};
        Error error(503, std::string(kUnavailableShards), str_cat(name, "is not available (", why_, ")"));
        if (is_unknown && doubt_ != why_) str_append(&error.reason, " after an earlier attempt (", doubt_, ")");
        if (is_write) error.reason += is_unknown ? kOutcomeUnknown : "; the write was not applied";
        return error.with("index", index.name).with("shard", str_cat(shard)).with("index_uuid", index.uuid);
    }

    static constexpr const char* kOutcomeUnknown = "; the outcome is unknown: the write may or may not be applied";

 private:
    std::string why_ = "no node has a data replica";
    pb::StatusCode refusal_ = pb::STATUS_OK;
    std::string doubt_;  // The first attempt that may have been applied.
};

// Sends one request to one node, and again with the index's definition if the replica asks for that.
Task<Message> ask_replica(NodeCaller& nodes, const std::string& node, const pb::ShardCall& call,
                          const IndexDefinition& index, ShardRequest request, uint64_t timeout_us) {
    std::string definition;
    while (true) {
        Message message;
        *message->mutable_shard_call() = call;
        message.payload = Payload(request.encode());
        Message reply = co_await nodes.ask(node, std::move(message), timeout_us);
        if (!reply->has_shard_reply() || reply->shard_reply().status().code() != pb::STATUS_OK) co_return reply;
        reply.payload = reply.payload.flat();
        if (ShardResponse::decode(reply.payload.flat_view()).status != ShardResponse::Status::kNeedsDefinition)
            co_return reply;
        if (!definition.empty())
            co_return request_failed(pb::STATUS_UNAVAILABLE, "the replica did not accept the index's definition");
        definition = index.encode();
        request.definition = definition;
    }
}

ShardAnswer answer_of(const std::string& node, const Message& reply) {
    const ShardResponse response = ShardResponse::decode(reply.payload.flat_view());
    if (response.status == ShardResponse::Status::kFailed) return {node, Error::decode(response.body), ""};
    return {node, std::nullopt, std::string(response.body)};
}

}  // namespace

ShardClient::ShardClient(cluster::Router& router, MappingUpdater update_mapping)
    : TaskOwner("ShardClient"),
      router_(router),
      update_mapping_(std::move(update_mapping)),
      nodes_(std::make_unique<NodeCaller>(router.world())) {}

ShardClient::~ShardClient() = default;

// Each round tries every replica once.
Task<ShardAnswer> ShardClient::deliver(Delivery delivery) {
    const IndexDefinition& index = *delivery.index;
    const ShardCallOptions& options = delivery.options;
    const bool is_write = delivery.kind == ShardRequest::Kind::kWrite;
    const auto order = is_write ? ReplicaOrder::kWrite : ReplicaOrder::kRead;
    const std::string table = shard_table(index.uuid, delivery.shard);
    const uint64_t since_us = router_.now_us();
    const uint64_t until_us = since_us + options.retry_us;
    const Deadline deadline(router_, is_write ? Deadline::kNever : options.timeout_us);  // A write has until_us.
    const uint64_t recovery_us =
        is_write ? 0 : std::min({options.recovery_us, options.timeout_us, cluster::kElectionWaitUs});
    const ShardRequest request{delivery.kind, index.version, {}, delivery.body};
    pb::ShardCall call;
    call.set_search_id(options.search_id);
    const pb::ShardCall::Kind kind = shard_call_kind(delivery.kind, options.realtime);
    ShardFailures failures;
    ShardAnswer answer;
    bool is_retry = false;
    try {
        for (Backoff backoff(deadline, kShardPauseMinUs, kShardPauseMaxUs);;) {
            cluster::Location location = co_await router_.locate(table, order);
            if (delivery.reachable != nullptr) *delivery.reachable = location.reachable;
            if (!options.node.empty() && location.group) location.nodes = {options.node};
            if (location.group) call.set_group(location.group->record().id());
            failures.begin_round();
            if (location.nodes.empty() && delivery.guard) co_await delivery.guard(true);
            const bool expects_recovery = location.can_recover && router_.now_us() < since_us + recovery_us;
            bool lacks_leader = false;
            // Replicas without a majority are asked again, for what they have, once no replica can do better. That may
            // miss acknowledged writes, so an election is waited out instead.
            const size_t replicas = location.nodes.size();
            for (size_t attempt = 0; attempt < location.nodes.size(); ++attempt) {
                const std::string node = location.nodes[attempt];
                // No response from a node that is down would turn a refusal into an unknown outcome.
                if (failures.refusal() != pb::STATUS_OK && router_.world().is_down(node)) continue;
                if (is_write && location.group->is_cut_off()) {
                    failures.note(node, make_status(pb::STATUS_UNAVAILABLE, cluster::kCutOff), false);
                    break;
                }
                call.set_kind(attempt < replicas ? kind : pb::ShardCall::LOCAL);
                if (delivery.guard) co_await delivery.guard(is_retry);
                const uint64_t left_us = until_us - std::min(until_us, router_.now_us());
                // A shard remembers a request id only for so long, and a later retry would be applied again.
                if (is_write && is_retry && left_us == 0) break;
                is_retry = true;
                const uint64_t attempt_us = std::min(left_us, 2 * (router_.now_us() - since_us));
                const uint64_t timeout_us = is_write ? std::clamp(attempt_us, kWriteAttemptMinUs, kWriteAttemptMaxUs) +
                                                           router_.world().dispatcher.peers().write_allowance_us()
                                                     : deadline.left_us() + 1;
                const ScopeExit forget(
                    [this, entry = searching_.emplace(options.search_id, node)] { searching_.erase(entry); });
                const Message reply = co_await ask_replica(*nodes_, node, call, index, request, timeout_us);
                const pb::Status& status = cluster::status_of(reply);
                if (reply->has_shard_reply() && status.code() == pb::STATUS_OK) {
                    answer = answer_of(node, reply);
                    // Another replica's files may be intact.
                    const bool is_damaged = !is_write && answer.error && answer.error->status == 500 &&
                                            (answer.error->type == kCorruptIndex || answer.error->type == kIoFailure);
                    if (is_damaged) continue;
                    location.group->note_success(node, reply->shard_reply().leader_id());
                    co_return answer;
                }
                if (!answer.error) answer.node = node;
                failures.note(node, status, !reply->request_failed().not_sent() && !reply->shard_reply().not_applied());
                const bool lacks_majority = has_reason(status, pb::Status::NO_MAJORITY);
                lacks_leader = lacks_leader || lacks_majority;
                if (call.kind() == pb::ShardCall::SEARCH && lacks_majority && !expects_recovery)
                    location.nodes.push_back(node);
                if (!is_shard_refusal(status.code())) location.group->note_failure(node);
                if (deadline.has_passed()) break;
            }
            if (answer.error) co_return answer;
            const uint64_t now_us = router_.now_us();
            const bool is_refused = failures.refusal() == pb::STATUS_ENOSPC ||
                                    (failures.refusal() != pb::STATUS_OK && now_us >= since_us + kOverloadPatienceUs);
            // One particular replica may be gone, or may take long to catch up, while its shard is healthy.
            const bool waits =
                expects_recovery && failures.refusal() == pb::STATUS_OK && (options.node.empty() || lacks_leader);
            if (location.group && location.group->is_cut_off()) break;
            if ((now_us + backoff.next_us() >= until_us && !waits) ||
                (is_refused && !(is_write && failures.may_have_effect())))
                break;
            const bool has_time = co_await backoff.pause();
            if (!has_time) break;
        }
        answer.error = failures.error(index, delivery.shard, is_write);
    } catch (const Error& error) {
        answer.error = error;
        if (is_write && failures.may_have_effect()) answer.error->reason += ShardFailures::kOutcomeUnknown;
    }
    co_return answer;
}

Task<ShardAnswer> ShardClient::call(IndexPointer index, uint32_t shard, ShardRequest::Kind kind, std::string body,
                                    ShardCallOptions options) {
    return deliver({std::move(index), shard, kind, std::move(body), std::move(options), {}, nullptr});
}

void ShardClient::cancel(uint64_t search_id) {
    for (auto [at, end] = searching_.equal_range(search_id); at != end; ++at) nodes_->cancel(at->second, search_id);
}

Task<std::vector<ShardAnswer>> ShardClient::call_all(IndexPointer index, uint32_t shard, ShardRequest::Kind kind,
                                                     std::string body, ShardCallOptions options) {
    std::vector<ShardAnswer> answers;
    std::vector<std::string> nodes;
    try {
        nodes = co_await data_replicas(index, shard);
    } catch (const Error& error) {
        answers.push_back({"", error, ""});
    }
    std::vector<Task<ShardAnswer>> calls;
    for (const std::string& node : nodes) {
        ShardCallOptions own = options;
        own.node = node;
        if (router_.world().is_down(node)) own.retry_us = 0;
        calls.push_back(call(index, shard, kind, body, std::move(own)));
    }
    for (const Task<ShardAnswer>& pending : calls) {
        ShardAnswer answer = co_await pending;
        answers.push_back(std::move(answer));
    }
    co_return answers;
}

Task<std::vector<std::optional<StoredDocument>>> ShardClient::get(IndexPointer index, uint32_t shard,
                                                                  std::vector<std::string> ids, bool realtime,
                                                                  std::function<void(size_t bytes)> on_reply) {
    ShardCallOptions options;
    options.retry_us = kGetRetryUs;
    options.realtime = realtime;
    std::vector<std::optional<StoredDocument>> documents;
    while (documents.size() < ids.size()) {
        const size_t count = std::min(ids.size() - documents.size(), kIdsPerGetMax);
        GetRequest request;
        request.realtime = realtime;
        // No document has a longer id, so the cut one finds nothing either, and the request fits in a message.
        for (size_t at = 0; at < count; ++at)
            request.ids.push_back(ids[documents.size() + at].substr(0, kSentIdBytesMax));
        const ShardAnswer answer = co_await call(index, shard, ShardRequest::Kind::kGet, request.encode(), options);
        if (answer.error) throw Error(*answer.error);
        if (on_reply) on_reply(answer.body.size());
        GetReply reply = GetReply::decode(answer.body);
        if (reply.documents.empty() || reply.documents.size() > count)
            corrupt(answer.node, " returned ", reply.documents.size(), " documents for ", count, " ids");
        for (std::optional<StoredDocument>& document : reply.documents) documents.push_back(std::move(document));
    }
    co_return documents;
}

Task<std::vector<std::string>> ShardClient::data_replicas(IndexPointer index, uint32_t shard) {
    const std::string table = shard_table(index->uuid, shard);
    const uint64_t since_us = router_.now_us();
    for (Backoff backoff(Deadline(router_), kShardPauseMinUs, kShardPauseMaxUs);;) {
        cluster::Location location = co_await router_.locate(table, ReplicaOrder::kStable);
        if (!location.nodes.empty()) co_return std::move(location.nodes);
        const uint64_t patience_us = location.can_recover ? cluster::kElectionWaitUs : kReplicasKnownUs;
        if (router_.now_us() >= since_us + patience_us) throw ShardFailures().error(*index, shard, false);
        co_await backoff.pause();
    }
}

Task<uint32_t> ShardClient::reachable_replicas(IndexPointer index, uint32_t shard) {
    const std::string table = shard_table(index->uuid, shard);
    const cluster::Location location = co_await router_.locate(table, ReplicaOrder::kStable);
    co_return location.reachable;
}

}  // namespace sandstore::search

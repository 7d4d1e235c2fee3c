#include "services/cluster/open_calls.h"

#include "runtime/async/scope_exit.h"
#include "runtime/request_trace.h"

namespace sandstore::cluster {
namespace {

void send_call(const World& world, const std::string& node, LocalAddress actor, Message request, uint64_t timeout_us,
               const Awaited<Message>& reply) {
    Address to(node, actor.actor, actor.instance);
    // A client's transport knows nodes only by their addresses.
    if (world.is_outside && !node.empty() && node[0] != '@') {
        if (!world.nodes.contains(node)) {
            Message failure = request_failed(pb::STATUS_UNAVAILABLE, "the node is not a member of the cluster");
            failure->mutable_request_failed()->set_not_sent(true);
            return reply.callback()(std::move(failure));
        }
        to.node = "@" + world.nodes.at(node);
    }
    world.dispatcher.ask(to, std::move(request), timeout_us, reply.callback());
}

TimeUse time_use_of(LocalAddress actor, const Message& request) {
    if (actor.actor == pb::ACTOR_SHARDS) return TimeUse::kSearch;
    const bool moves_content =
        request->has_client_read() || request->has_client_write() || request->has_client_read_chunk();
    return moves_content ? TimeUse::kChunks : TimeUse::kMetadata;
}

}  // namespace

Task<Message> ask_once(const World& world, std::string node, LocalAddress actor, Message request, uint64_t timeout_us) {
    const RequestWait wait(time_use_of(actor, request));
    const Awaited<Message> reply;
    send_call(world, node, actor, std::move(request), timeout_us, reply);
    co_return co_await reply;
}

Task<Message> OpenCalls::ask(std::string node, LocalAddress actor, Message request, uint64_t timeout_us) {
    const RequestWait wait(time_use_of(actor, request));
    const Awaited<Message> reply;
    const auto call = calls_.insert(calls_.end(), {std::move(node), world_.dispatcher.now_us(), reply.callback()});
    const ScopeExit forget([this, call] { calls_.erase(call); });
    send_call(world_, call->node, actor, std::move(request), timeout_us, reply);
    if (!watcher_ || watcher_->is_done()) watcher_.emplace(watch());
    co_return co_await reply;
}

void OpenCalls::fail(const Selector& is_lost, std::string_view why) {
    std::vector<std::function<void(Message)>> lost;
    for (const Call& call : calls_) {
        if (is_lost(call.node, call.sent_us)) lost.push_back(call.finish);
    }
    for (const auto& finish : lost) finish(request_failed(pb::STATUS_UNAVAILABLE, why));
}

Task<> OpenCalls::watch() {
    while (!calls_.empty()) {
        co_await world_.sleep(slow_us_);
        std::set<std::string> slow;
        for (const Call& call : calls_) {
            if (world_.dispatcher.now_us() >= call.sent_us + slow_us_) slow.insert(call.node);
        }
        for (const std::string& node : slow) probe_(node);
    }
}

const pb::Status& status_of(const Message& reply) {
    if (reply->has_query_result()) return reply->query_result().status();
    if (reply->has_mutation_result()) return reply->mutation_result().status();
    if (reply->has_shard_reply()) return reply->shard_reply().status();
    if (reply->has_client_read_reply()) return reply->client_read_reply().status();
    if (reply->has_client_write_reply()) return reply->client_write_reply().status();
    if (reply->has_allocate_chunks_reply()) return reply->allocate_chunks_reply().status();
    if (reply->has_cluster_status()) return reply->cluster_status().status();
    if (reply->has_membership_changed()) return reply->membership_changed().status();
    if (reply->has_status_reply()) return reply->status_reply().status();
    return reply->request_failed().status();
}

}  // namespace sandstore::cluster

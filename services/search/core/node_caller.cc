#include "services/search/core/node_caller.h"

#include <vector>

#include "services/objects/router.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kPingAfterUs = 500'000;
constexpr uint64_t kHeardLatelyUs = 100'000;  // Shorter than any restart.
constexpr uint64_t kPingTimeoutUs = 2'500'000;

// A client's transport knows nodes only by their addresses.
Address shard_service_of(const s3::World& world, const std::string& node) {
    return {world.is_outside ? "@" + world.nodes.at(node) : node, pb::ACTOR_SHARDS};
}

}  // namespace

Task<Message> NodeCaller::ask(std::string node, Message call, uint64_t timeout_us) {
    Dispatcher& dispatcher = world_.dispatcher;
    const Awaited<Message> reply;
    if (world_.is_outside && !world_.nodes.contains(node)) {
        co_return request_failed(pb::STATUS_UNAVAILABLE, "the node is not a member of the cluster");
    }
    if (node == dispatcher.node_id()) {
        dispatcher.ask(Address(pb::ACTOR_SHARDS), std::move(call), timeout_us, reply.callback());
    } else {
        const uint64_t id = ++last_id_;
        calls_->open.emplace(id, OpenCall{node, dispatcher.now_us(), reply.callback()});
        // A node that has just started takes calls before it can reply, and later pings would not reveal the loss.
        if (dispatcher.now_us() > calls_->heard_us[node] + kHeardLatelyUs) ping(node);
        dispatcher.ask(shard_service_of(world_, node), std::move(call), timeout_us,
                       [calls = calls_, id](Message message) { calls->finish(id, std::move(message)); });
        if (!std::exchange(is_watching_, true)) watcher_.add(watch());
    }
    co_return co_await reply;
}

void NodeCaller::ping(const std::string& node) {
    Message ping;
    ping->mutable_shard_call();  // The root group is no shard, so the node answers ENOENT at once.
    world_.dispatcher.ask(shard_service_of(world_, node), std::move(ping), kPingTimeoutUs,
                          [calls = calls_, node, now_us = world_.dispatcher.now_us()](const Message& reply) {
                              calls->pinged.erase(node);
                              if (reply->has_shard_reply()) calls->heard_us[node] = now_us;
                              if (reply->request_failed().status().code() == pb::STATUS_DEADLINE_EXCEEDED)
                                  calls->fail_all(node, now_us);
                          });
}

Task<> NodeCaller::watch() {
    while (!calls_->open.empty()) {
        co_await world_.sleep(kPingAfterUs);
        const uint64_t now_us = world_.dispatcher.now_us();
        for (const auto& [id, call] : calls_->open) {
            if (now_us < call.since_us + kPingAfterUs || !calls_->pinged.insert(call.node).second) continue;
            ping(call.node);
        }
    }
    is_watching_ = false;
}

void NodeCaller::Calls::finish(uint64_t id, Message reply) {
    const auto call = open.extract(id);
    if (!call.empty()) call.mapped().done(std::move(reply));
}

void NodeCaller::Calls::fail_all(const std::string& node, uint64_t until_us) {
    std::vector<uint64_t> lost;
    for (const auto& [id, call] : open) {
        if (call.node == node && call.since_us <= until_us) lost.push_back(id);
    }
    for (const uint64_t id : lost) finish(id, request_failed(pb::STATUS_UNAVAILABLE, "the node does not respond"));
}

}  // namespace sandstore::search

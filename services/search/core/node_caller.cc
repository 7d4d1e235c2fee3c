#include "services/search/core/node_caller.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kPingAfterUs = 500'000;
constexpr uint64_t kHeardLatelyUs = 100'000;  // Shorter than any restart.
constexpr uint64_t kPingTimeoutUs = 2'500'000;
constexpr LocalAddress kShardService{pb::ACTOR_SHARDS};

}  // namespace

NodeCaller::NodeCaller(const cluster::World& world)
    : world_(world), calls_(world, kPingAfterUs, [this](const std::string& node) { pings_.add(ping(node)); }) {}

Task<Message> NodeCaller::ask(std::string node, Message call, uint64_t timeout_us) {
    if (node == world_.dispatcher.node_id()) return ask_once(world_, "", kShardService, std::move(call), timeout_us);
    // A node that has just started takes calls before it can reply, and later pings would not reveal the loss.
    if (world_.dispatcher.now_us() > heard_us_[node] + kHeardLatelyUs) pings_.add(ping(node));
    return calls_.ask(std::move(node), kShardService, std::move(call), timeout_us);
}

void NodeCaller::cancel(const std::string& node, uint64_t search_id) {
    pings_.add(send_cancellation(node == world_.dispatcher.node_id() ? "" : node, search_id));
}

Task<> NodeCaller::send_cancellation(std::string node, uint64_t search_id) {
    Message call;
    call->mutable_shard_call()->set_cancelled_search_id(search_id);
    co_await ask_once(world_, std::move(node), kShardService, std::move(call), kPingTimeoutUs);
}

Task<> NodeCaller::ping(std::string node) {
    const uint64_t pinged_us = world_.dispatcher.now_us();
    Message call;
    call->mutable_shard_call();  // The root group is no shard, so the node answers ENOENT at once.
    const Message reply = co_await ask_once(world_, node, kShardService, std::move(call), kPingTimeoutUs);
    if (reply->has_shard_reply()) heard_us_[node] = pinged_us;
    if (reply->request_failed().status().code() != pb::STATUS_DEADLINE_EXCEEDED) co_return;
    // This includes the call that was sent right behind the ping.
    calls_.fail([&](const std::string& asked,
                    uint64_t sent_us) { return asked == node && sent_us <= pinged_us + kHeardLatelyUs; },
                "the node does not respond");
}

}  // namespace sandstore::search

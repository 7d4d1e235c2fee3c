#include "services/objects/router.h"

#include <algorithm>

#include "runtime/message_of.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kRoutesUs = 2'000'000;      // Then they are asked for anew, while they stay in use.
constexpr uint64_t kRoutesMaxUs = 10'000'000;  // Older ones may name a group that is gone, and never answers.
constexpr uint64_t kIdleUs = 600'000'000;
constexpr uint64_t kMoveMinUs = 1'000;   // Rows on their way to another group are asked for again after this,
constexpr uint64_t kMoveMaxUs = 50'000;  // then after twice as long, up to this.
constexpr uint64_t kRetryMinMs = 2, kRetryMaxMs = 50;

}  // namespace

const pb::Status& status_of(const Message& reply) {
    if (reply->has_query_result()) return reply->query_result().status();
    if (reply->has_mutation_result()) return reply->mutation_result().status();
    if (reply->has_client_read_reply()) return reply->client_read_reply().status();
    if (reply->has_client_write_reply()) return reply->client_write_reply().status();
    return reply->request_failed().status();
}

void Router::send(const Route& route, Message request, const Awaited<Message>& reply) {
    const LocalAddress address{pb::ACTOR_CLIENT, route.group};
    const auto [entry, is_new] = clients_.try_emplace(route.group);
    Client& client = entry->second;
    client.used_us = now_us();
    if (is_new) world_.dispatcher.add_actor({address, world_.make_client});
    if (is_new || client.nodes != route.nodes || client.addresses != world_.nodes) {
        client.nodes = route.nodes;
        client.addresses = world_.nodes;
        pb::StartClient start;
        start.set_group(route.group);
        start.set_retry_min_ms(kRetryMinMs);
        start.set_retry_max_ms(kRetryMaxMs);
        for (const auto& [id, at] : world_.nodes) {
            if (route.nodes.empty() || std::ranges::count(route.nodes, id) > 0) start.add_servers(at);
            pb::Member* member = start.add_members();
            member->set_id(id);
            member->set_address(at);
        }
        world_.dispatcher.send(address, message_of(std::move(start)));
    }
    world_.dispatcher.ask(address, std::move(request), world_.timeout_us, reply.callback());
}

Task<Message> Router::ask_root(Message request, pb::StatusCode tolerated) {
    const Awaited<Message> answer;
    send({}, std::move(request), answer);
    Message reply = co_await answer;
    if (status_of(reply).code() != tolerated) demand(status_of(reply));
    co_return reply;
}

Task<Message> Router::ask_table(std::string table, std::string row, Message request) {
    const uint64_t until_us = now_us() + world_.timeout_us;
    const auto found = tables_.find(table);
    if (found == tables_.end() || now_us() > found->second.asked_us + kRoutesMaxUs) co_await learn(table);
    for (uint64_t pause_us = kMoveMinUs;; pause_us = std::min(2 * pause_us, kMoveMaxUs)) {
        Table& known = tables_.at(table);
        const Route& route = std::prev(known.ranges.upper_bound(row))->second;
        const uint32_t group = route.group;
        const Awaited<Message> answer;
        send(route, request.clone(), answer);
        if (now_us() > known.asked_us + kRoutesUs) {
            known.asked_us = now_us();
            errands_.add(learn(table));
        }
        Message reply = co_await answer;
        if (const auto client = clients_.find(group); client != clients_.end() && reply->query_result().has_objects()) {
            const uint64_t bytes = reply->query_result().objects().range_bytes();
            row_bytes_ += bytes - std::exchange(client->second.row_bytes, bytes);
        }
        if (status_of(reply).code() != pb::STATUS_ESTALE || now_us() >= until_us) {
            demand(status_of(reply));
            co_return reply;
        }
        co_await world_.sleep(pause_us);
        co_await learn(table);
    }
}

Task<> Router::learn(std::string table) {
    Message question;
    question->mutable_query()->mutable_list_groups()->set_table(table);
    const Message reply = co_await ask_root(std::move(question), pb::STATUS_ENOENT);
    forget_idle();
    tables_.erase(table);
    if (reply->query_result().groups().empty()) fail_without_bucket();
    Table& known = tables_[table];
    known.asked_us = now_us();
    for (const pb::Group& group : reply->query_result().groups()) {
        if (group.gone_at_us() != 0) continue;
        Route& route = known.ranges[group.range().from()];
        route.group = group.id();
        for (const pb::GroupReplica& replica : group.replicas()) route.nodes.push_back(replica.node());
    }
}

void Router::forget_idle() {
    if (now_us() < forgot_us_ + kRoutesUs) return;
    forgot_us_ = now_us();
    std::erase_if(tables_, [this](const auto& table) { return table.second.asked_us + kIdleUs < forgot_us_; });
    std::erase_if(clients_, [this](const auto& client) {
        if (client.second.used_us + kIdleUs >= forgot_us_) return false;
        world_.dispatcher.end_actor({pb::ACTOR_CLIENT, client.first});
        row_bytes_ -= client.second.row_bytes;
        return true;
    });
}

}  // namespace sandstore::s3

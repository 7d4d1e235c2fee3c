#include "services/objects/router.h"

#include <algorithm>

#include "actors/objects/object_keys.h"
#include "runtime/message_of.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kRoutesUs = 2'000'000;      // Then they are asked for anew, while they stay in use.
constexpr uint64_t kRoutesMaxUs = 10'000'000;  // Older ones may name a group that is gone, and never answers.
constexpr uint64_t kIdleUs = 600'000'000;
constexpr uint64_t kMoveMinUs = 1'000;   // Rows on their way to another group are asked for again after this,
constexpr uint64_t kMoveMaxUs = 50'000;  // then after twice as long, up to this.
constexpr uint64_t kRetryMinMs = 2, kRetryMaxMs = 50;
constexpr uint64_t kDropCheckUs = 1'000'000;

// A dropped group never responds, and `s3 reattach` or a restore recreates the list of buckets under the same name.
// Fails the request with ESTALE if it still waits for a group that the list no longer has.
Task<> fail_if_dropped(Router& router, uint32_t group, std::weak_ptr<std::function<void(Message)>> waiting) {
    while (true) {
        co_await router.world().sleep(kDropCheckUs);
        if (waiting.expired()) co_return;
        const std::vector<pb::Group> found = co_await router.groups(kBucketsTable);
        if (std::ranges::count(found, group, &pb::Group::id) == 0) break;
    }
    if (const auto finish = waiting.lock()) (*finish)(request_failed(pb::STATUS_ESTALE, "the table was dropped"));
}

void note_staleness(const pb::QueryResult& result, Reading* reading) {
    if (!result.has_staleness_us()) reading->staleness_us.reset();
    if (reading->staleness_us) reading->staleness_us = std::max(*reading->staleness_us, result.staleness_us());
}

}  // namespace

const pb::Status& status_of(const Message& reply) {
    if (reply->has_query_result()) return reply->query_result().status();
    if (reply->has_mutation_result()) return reply->mutation_result().status();
    if (reply->has_client_read_reply()) return reply->client_read_reply().status();
    if (reply->has_client_write_reply()) return reply->client_write_reply().status();
    if (reply->has_cluster_status()) return reply->cluster_status().status();
    if (reply->has_membership_changed()) return reply->membership_changed().status();
    if (reply->has_status_reply()) return reply->status_reply().status();
    return reply->request_failed().status();
}

void Router::send(const Route& route, Message request, const Awaited<Message>& reply, uint64_t timeout_us) {
    if (timeout_us == 0) timeout_us = world_.timeout_us;
    const LocalAddress address{pb::ACTOR_CLIENT, route.group};
    if (world_.is_outside && route.group == 0)
        return world_.dispatcher.ask(address, std::move(request), timeout_us, reply.callback());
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
            if (world_.is_outside) continue;
            pb::Member* member = start.add_members();
            member->set_id(id);
            member->set_address(at);
        }
        world_.dispatcher.send(address, message_of(std::move(start)));
    }
    world_.dispatcher.ask(address, std::move(request), timeout_us, reply.callback());
}

Task<Message> Router::ask_root(Message request, pb::StatusCode tolerated) {
    const Awaited<Message> answer;
    send({}, std::move(request), answer);
    Message reply = co_await answer;
    if (status_of(reply).code() != tolerated) demand(status_of(reply));
    co_return reply;
}

Task<Message> Router::ask_group(const pb::Group& group, Message request, uint64_t timeout_us) {
    Route route;
    route.group = group.id();
    for (const pb::GroupReplica& replica : group.replicas()) route.nodes.push_back(replica.node());
    const Awaited<Message> answer;
    send(route, std::move(request), answer, timeout_us);
    co_return co_await answer;
}

Task<Message> Router::ask_node(std::string node, pb::ActorKind actor, uint32_t group, Message request) {
    const Awaited<Message> answer;
    world_.dispatcher.ask(Address(node, actor, group), std::move(request), world_.timeout_us, answer.callback());
    co_return co_await answer;
}

Task<Message> Router::ask_range(Route route, const Message& request) {
    const std::string self(world_.dispatcher.node_id());
    const bool is_here = std::ranges::count(route.nodes, self) > 0;
    if (is_here && request->query().stale()) {
        Message reply = co_await ask_node(self, pb::ACTOR_FILES, route.group, request.clone());
        if (status_of(reply).code() == pb::STATUS_OK) co_return reply;
    } else if (is_here && request->query().read_objects().has_get()) {
        std::optional<Message> reply = co_await local_reads_.read(route.group, request.clone());
        if (reply) co_return std::move(*reply);
    }
    const Awaited<Message> answer;
    send(route, request.clone(), answer);
    std::shared_ptr<std::function<void(Message)>> finish;
    const auto list = request->query().has_read_rows() ? tables_.find(kBucketsTable) : tables_.end();
    if (list != tables_.end() && !list->second.ranges.empty() &&
        list->second.ranges.begin()->second.group == route.group) {
        finish = std::make_shared<std::function<void(Message)>>(answer.callback());
        errands_.add(fail_if_dropped(*this, route.group, finish));
    }
    co_return co_await answer;
}

Task<Message> Router::ask_table(std::string table, std::string row, Message request, Reading* reading) {
    const bool stale = is_at(reading, pb::CONSISTENCY_ONE);
    if (stale) request->mutable_query()->set_stale(true);
    const uint64_t until_us = now_us() + world_.timeout_us;
    const auto found = tables_.find(table);
    if (found == tables_.end() || now_us() > found->second.asked_us + kRoutesMaxUs ||
        (found->second.is_stale && !stale)) {
        // If it says that there is no such table, nobody knows as of when.
        const auto known_us = stale ? std::exchange(reading->staleness_us, std::nullopt) : std::nullopt;
        co_await learn(table, stale);
        if (stale) reading->staleness_us = known_us;
    }
    for (uint64_t pause_us = kMoveMinUs;; pause_us = std::min(2 * pause_us, kMoveMaxUs)) {
        Table& known = tables_.at(table);
        const Route& route = std::prev(known.ranges.upper_bound(row))->second;
        const uint32_t group = route.group;
        const Task<Message> answer = ask_range(route, request);
        if (now_us() > known.asked_us + kRoutesUs) {
            known.asked_us = now_us();
            errands_.add(learn(table, stale));
        }
        Message reply = co_await answer;
        if (const auto client = clients_.find(group); client != clients_.end() && reply->query_result().has_objects()) {
            const uint64_t bytes = reply->query_result().objects().range_bytes();
            row_bytes_ += bytes - std::exchange(client->second.row_bytes, bytes);
        }
        if (status_of(reply).code() != pb::STATUS_ESTALE || now_us() >= until_us) {
            demand(status_of(reply));
            if (stale) note_staleness(reply->query_result(), reading);
            co_return reply;
        }
        co_await world_.sleep(pause_us);
        co_await learn(table, stale);
    }
}

void Router::expire_routes(const std::string& table) {
    if (const auto found = tables_.find(table); found != tables_.end()) found->second.is_stale = true;
}

std::vector<std::string> Router::known_split_rows(const std::string& table) const {
    std::vector<std::string> rows;
    const auto found = tables_.find(table);
    if (found == tables_.end()) return rows;
    for (const auto& [from, route] : found->second.ranges) {
        if (!from.empty()) rows.push_back(from);
    }
    return rows;
}

Task<std::vector<pb::Group>> Router::groups(std::string table, bool stale) {
    Message question;
    question->mutable_query()->set_stale(stale);
    question->mutable_query()->mutable_list_groups()->set_table(table);
    const Message reply = co_await ask_root(std::move(question), pb::STATUS_ENOENT);
    co_return std::vector<pb::Group>(reply->query_result().groups().begin(), reply->query_result().groups().end());
}

Task<pb::ClusterStatus> Router::status(bool local) {
    Message question;
    question->mutable_cluster_status_request()->set_local(local);
    Message reply = co_await ask_node("", pb::ACTOR_STATUS, 0, std::move(question));
    demand(status_of(reply));
    co_return std::move(*reply->mutable_cluster_status());
}

Task<pb::ClusterStatus> Router::status_with_leader() {
    const uint64_t until_us = now_us() + kElectionWaitUs;
    while (true) {
        pb::ClusterStatus found = co_await status(false);
        std::vector<std::string> voters;
        for (const pb::NodeStatus& node : found.nodes()) {
            if (node.up() && node.id() == found.leader_id()) co_return found;
            if (voters.empty()) voters.assign(node.raft().voters().begin(), node.raft().voters().end());
        }
        if (!reaches_majority(voters) || now_us() >= until_us) co_return found;
        co_await world_.sleep(kElectionPollUs);
    }
}

bool Router::reaches(const std::string& node) const {
    return node == world_.dispatcher.node_id() || (world_.is_connected && world_.is_connected(node));
}

bool Router::reaches_majority(const std::vector<std::string>& nodes) const {
    return 2 * std::ranges::count_if(nodes, std::bind_front(&Router::reaches, this)) > std::ssize(nodes);
}

bool Router::reaches_majority_of_table(const std::string& table) const {
    const auto found = tables_.find(table);
    if (found != tables_.end() && !found->second.ranges.empty()) {
        const std::vector<std::string>& replicas = found->second.ranges.begin()->second.nodes;
        if (reaches_majority(replicas)) return true;
        // The list is cached, and a group that had two replicas may have got its third one back since.
        if (replicas.size() != 2) return false;
    }
    std::vector<std::string> all;
    all.reserve(world_.nodes.size());
    for (const auto& [id, address] : world_.nodes) all.push_back(id);
    return reaches_majority(all);
}

Task<std::string> Router::lost_partner() {
    if (world_.nodes.size() != 2 || !world_.is_connected) co_return "";
    const bool is_first = world_.nodes.begin()->first == world_.dispatcher.node_id();
    const std::string other = is_first ? world_.nodes.rbegin()->first : world_.nodes.begin()->first;
    if (world_.is_connected(other)) co_return "";
    const pb::ClusterStatus own = co_await status(true);
    for (const pb::NodeStatus& node : own.nodes()) {
        if (node.raft().voters_size() != 2 || std::ranges::count(node.raft().voters(), other) == 0) continue;
        Message probe;
        probe->mutable_query()->set_stale(true);
        probe->mutable_query()->mutable_stat()->mutable_at()->set_path("/");
        const Message reply = co_await ask_node("", pb::ACTOR_FILES, 0, std::move(probe));
        if (status_of(reply).code() != pb::STATUS_NOT_LEADER) co_return other;
        fail(kUnavailable, other +
                               " is unreachable, and this node has restarted since: it cannot tell which of its log "
                               "entries are committed.");
    }
    co_return "";
}

Task<> Router::learn(std::string table, bool stale) {
    const std::vector<pb::Group> found = co_await groups(table, stale);
    forget_idle();
    tables_.erase(table);
    if (found.empty()) fail_without_bucket();
    Table& known = tables_[table];
    known.is_stale = stale;
    known.asked_us = now_us();
    for (const pb::Group& group : found) {
        if (group.gone_at_us() != 0) continue;
        Route& route = known.ranges[group.range().from()];
        route.group = group.id();
        for (const pb::GroupReplica& replica : group.replicas()) route.nodes.push_back(replica.node());
    }
}

void Router::forget_idle() {
    if (now_us() < forgot_us_ + kRoutesUs) return;
    forgot_us_ = now_us();
    local_reads_.forget_idle();
    std::erase_if(tables_, [this](const auto& table) { return table.second.asked_us + kIdleUs < forgot_us_; });
    std::erase_if(clients_, [this](const auto& client) {
        if (client.second.used_us + kIdleUs >= forgot_us_) return false;
        world_.dispatcher.end_actor({pb::ACTOR_CLIENT, client.first});
        row_bytes_ -= client.second.row_bytes;
        return true;
    });
}

}  // namespace sandstore::s3

#include "services/cluster/router.h"

#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore::cluster {
namespace {

constexpr uint64_t kRootRetryMinMs = 2, kRootRetryMaxMs = 50;
constexpr size_t kSmallClusterNodes = 9;
constexpr uint64_t kAwaitVotersUs = 200'000;

}  // namespace

void note_staleness(const pb::QueryResult& result, Reading* reading) {
    if (!result.has_staleness_us()) reading->staleness_us.reset();
    if (reading->staleness_us) reading->staleness_us = std::max(*reading->staleness_us, result.staleness_us());
}

// --- Requests

namespace {

// On slow disks a write may need two slow commits: one for its session, and its own. It still ends within twice the
// usual time, after which the sweepers take it as settled.
uint64_t default_timeout_us(const World& world, const Message& request) {
    if (request->has_query() || request->has_client_read()) return world.timeout_us;
    return world.timeout_us + std::min(world.dispatcher.peers().write_allowance_us(), world.timeout_us / 5 * 4);
}

}  // namespace

Task<Message> Router::ask_client(Message request, uint64_t timeout_us) {
    if (timeout_us == 0) timeout_us = default_timeout_us(world_, request);
    // The ports of a node open before it has read the list of members.
    if (!world_.is_outside && world_.nodes.empty()) {
        Backoff backoff(Deadline(*this, timeout_us), kRootRetryMinMs * 1000, kRootRetryMaxMs * 1000);
        while (world_.nodes.empty()) {
            const bool is_in_time = co_await backoff.pause();
            if (!is_in_time) co_return request_failed(pb::STATUS_UNAVAILABLE, "the node is still starting");
        }
        timeout_us = backoff.deadline.left_us() + 1;
    }
    // A node that has not joined yet knows no voter. In a large cluster, its retries would only hold up the founders.
    const auto awaits_voters = [this] {
        return !world_.is_outside && world_.nodes.size() > kSmallClusterNodes &&
               world_.dispatcher.peers().view().voters().empty();
    };
    for (; timeout_us > 2 * kAwaitVotersUs && awaits_voters(); timeout_us -= kAwaitVotersUs)
        co_await sleep(kAwaitVotersUs);
    const LocalAddress address{pb::ACTOR_CLIENT};
    if (!world_.is_outside && client_nodes_ != world_.nodes) {
        if (!client_nodes_) world_.dispatcher.add_actor({address, world_.make_client});
        client_nodes_ = world_.nodes;
        pb::StartClient start;
        start.set_hedges_reads(true);
        start.set_retry_min_ms(kRootRetryMinMs);
        start.set_retry_max_ms(kRootRetryMaxMs);
        // In a large cluster the client turns to the voters as soon as it has the view. Until then this node is enough,
        // because any node names the leader.
        const bool asks_all =
            world_.nodes.size() <= kSmallClusterNodes || !world_.nodes.contains(world_.dispatcher.node_id());
        client_view_ = 0;
        for (const auto& [id, at] : world_.nodes) {
            if (asks_all || id == world_.dispatcher.node_id()) start.add_servers(at);
            pb::Member* member = start.add_members();
            member->set_id(id);
            member->set_address(at);
        }
        world_.dispatcher.send(address, message_of(std::move(start)));
    }
    const PeerTable& peers = world_.dispatcher.peers();
    if (!world_.is_outside && std::exchange(client_view_, peers.version()) != peers.version())
        world_.dispatcher.send(address, message_of(peers.view()));
    const bool needs_leader =
        !request->query().stale() && !request->client_read().stale() && !request->client_read().has_hint();
    if (needs_leader && peers.view().cut_off()) timeout_us = std::min(timeout_us, kCutOffPatienceUs);
    co_return co_await ask_once(world_, "", address, std::move(request), timeout_us);
}

Task<Message> Router::ask_root(Message request, pb::StatusCode tolerated, uint64_t timeout_us) {
    Message reply = co_await ask_client(std::move(request), timeout_us);
    if (status_of(reply).code() != tolerated) demand(status_of(reply));
    co_return reply;
}

Task<Message> Router::ask_group(const pb::Group& group, Message request, uint64_t timeout_us) {
    if (group.id() == 0) co_return co_await ask_client(std::move(request), timeout_us);
    const GroupPointer client = client_of(group.name(), group);
    Retries retries(Deadline(*this, timeout_us == 0 ? default_timeout_us(world_, request) : timeout_us));
    co_return co_await client->ask(request, retries);
}

Task<Message> Router::ask_node(std::string node, pb::ActorKind actor, uint32_t group, Message request) {
    return ask_once(world_, std::move(node), {actor, group}, std::move(request), world_.timeout_us);
}

Task<> Router::create_table(std::string table, uint64_t timeout_us) {
    Message request;
    request->mutable_mutation()->mutable_make_table()->set_name(std::move(table));
    co_await ask_root(std::move(request), pb::STATUS_EEXIST, timeout_us);
}

// Returns nothing if this node's replica cannot answer.
Task<std::optional<Message>> Router::read_locally(uint32_t group, const Message& request) {
    if (!request->query().stale()) co_return co_await local_reads_.read(group, request.clone());
    Message reply = co_await ask_node("", pb::ACTOR_FILES, group, request.clone());
    if (status_of(reply).code() != pb::STATUS_OK) co_return std::nullopt;
    co_return std::move(reply);
}

Task<Message> Router::ask_table(std::string table, std::string row, Message request, Reading* reading) {
    const bool stale = is_at(reading, pb::CONSISTENCY_ONE);
    if (stale) request->mutable_query()->set_stale(true);
    Retries retries(Deadline(*this, default_timeout_us(world_, request)));
    while (true) {
        const GroupPointer group = co_await find(table, row, retries.backoff.deadline, stale);
        if (!group && stale) reading->staleness_us.reset();  // The age of that answer is unknown.
        if (!group) fail(kNoSuchTable, str_cat("the table ", table, " does not exist"));
        std::optional<Message> reply;
        if (group->is_local() && (request->query().stale() || request->query().read_objects().has_get()))
            reply = co_await read_locally(group->record().id(), request);
        if (!reply) reply = co_await group->ask(request, retries);
        const pb::QueryResult& result = (*reply)->query_result();
        if (result.has_objects())
            row_bytes_ +=
                result.objects().range_bytes() - std::exchange(group->row_bytes, result.objects().range_bytes());
        bool is_moving = status_of(*reply).code() == pb::STATUS_ESTALE;
        if (is_moving) is_moving = co_await retries.backoff.pause();
        if (!is_moving) {
            demand(status_of(*reply));
            if (stale) note_staleness(result, reading);
            co_return std::move(*reply);
        }
        retries.is_outcome_unknown = false;  // The group has answered for all attempts.
        co_await learn(table, stale, retries.backoff.deadline.left_us() + 1);
    }
}

// --- Nodes

Task<pb::ClusterStatus> Router::status(bool local) {
    Message question;
    question->mutable_cluster_status_request()->set_local(local);
    Message reply = co_await ask_node("", pb::ACTOR_STATUS, 0, std::move(question));
    demand(status_of(reply));
    co_return std::move(*reply->mutable_cluster_status());
}

Task<pb::ClusterStatus> Router::status_with_leader() {
    const Deadline deadline(*this, kElectionWaitUs);
    while (true) {
        pb::ClusterStatus found = co_await status(false);
        std::vector<std::string> voters;
        for (const pb::NodeStatus& node : found.nodes()) {
            if (node.up() && node.id() == found.leader_id()) co_return found;
            if (voters.empty()) voters.assign(node.raft().voters().begin(), node.raft().voters().end());
        }
        if (!reaches_majority(voters) || deadline.has_passed()) co_return found;
        co_await sleep(kElectionPollUs);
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
        std::vector<std::string> replicas;
        for (const pb::GroupReplica& replica : found->second.ranges.begin()->second->record().replicas())
            replicas.push_back(replica.node());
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

}  // namespace sandstore::cluster

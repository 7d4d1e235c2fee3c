#include "services/search/core/shard_directory.h"

#include <algorithm>

#include "runtime/crc32c.h"
#include "runtime/random.h"
#include "services/objects/router.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kLocationFreshUs = 1'000'000;
constexpr uint64_t kLocationIdleUs = 600'000'000;
constexpr uint64_t kLookupPauseUs = 100'000;
constexpr uint64_t kReplicaAvoidedUs = 5'000'000;

}  // namespace

Task<ShardDirectory::Location> ShardDirectory::locate(std::string table, Order order) {
    forget_idle();
    Entry* entry = &entries_[table];
    // The stable order serves callers that count or ask all replicas, and must not miss one that was just added.
    const bool needs_all = order == Order::kStable && !router_.world().is_outside;
    const bool is_due = needs_all || entry->replicas.empty() || router_.now_us() > entry->read_us + kLocationFreshUs;
    if (is_due && router_.world().is_outside) {  // A client has no copy of the root group's state.
        entry->read_us = router_.now_us();
        co_await look_up(table);
        entry = &entries_[table];
    } else if (is_due) {
        entry->read_us = router_.now_us();
        Message query;
        query->mutable_query()->set_stale(true);
        query->mutable_query()->mutable_list_groups()->set_table(table);
        const Message reply = co_await router_.ask_node("", pb::ACTOR_FILES, 0, std::move(query));
        entry = &entries_[table];
        const auto& groups = reply->query_result().groups();
        if (groups.empty()) {
            begin_lookup(table);
        } else if (groups[0].epoch() >= entry->epoch) {
            learn(groups[0], entry);
        }
    }
    // A node that has been down needs a moment to start its replicas.
    const s3::World& world = router_.world();
    for (Replica& replica : entry->replicas) {
        if (replica.node != world.dispatcher.node_id() && world.is_connected && !world.is_connected(replica.node))
            replica.failed_until_us = router_.now_us() + kReplicaAvoidedUs;
    }
    co_return location_of(*entry, order);
}

void ShardDirectory::learn(const pb::Group& group, Entry* entry) {
    if (group.id() == entry->group && group.epoch() == entry->epoch) return;
    entry->group = group.id();
    entry->epoch = group.epoch();
    entry->replicas.clear();
    entry->voters.clear();
    entry->is_missing = false;
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.phase() != pb::GroupReplica::COMES) entry->voters.push_back(replica.node());
        if (!replica.witness()) entry->replicas.push_back({replica.node(), replica.phase() == pb::GroupReplica::COMES});
    }
    // Rendezvous hashing spreads the shards over the nodes, and keeps a shard's first node when others come and go.
    std::ranges::stable_sort(entry->replicas, {}, [&group](const Replica& replica) {
        return std::pair(replica.is_joining, mix64(uint64_t{group.id()} << 32 | crc32c(replica.node)));
    });
}

ShardDirectory::Location ShardDirectory::location_of(const Entry& entry, Order order) const {
    const s3::World& world = router_.world();
    const std::string& self = world.dispatcher.node_id();
    const uint64_t now_us = router_.now_us();
    Location location;
    location.group = entry.group;
    std::vector<std::pair<int, const std::string*>> ranked;
    for (const Replica& replica : entry.replicas) {
        const bool is_self = replica.node == self;
        const bool is_down = !is_self && world.is_connected && !world.is_connected(replica.node);
        const bool is_avoided = now_us < replica.failed_until_us;
        if (!is_down && !replica.is_joining) ++location.reachable;
        const bool is_preferred = order == Order::kWrite && replica.node == entry.leader;
        int rank = is_preferred ? 0 : is_self ? 1 : 2;
        if (replica.is_joining) rank = 3;
        if (is_avoided) rank = 4;
        if (is_down) rank = 5;
        ranked.emplace_back(order == Order::kStable ? 0 : rank, &replica.node);
    }
    location.can_recover =
        !entry.is_missing && (entry.group == 0 || (location.reachable > 0 && router_.reaches_majority(entry.voters)));
    std::ranges::stable_sort(ranked, {}, [](const auto& one) { return one.first; });
    for (const auto& [rank, node] : ranked) location.nodes.push_back(*node);
    return location;
}

void ShardDirectory::note_failure(const std::string& table, const std::string& node) {
    for (Replica& replica : entries_[table].replicas) {
        if (replica.node == node) replica.failed_until_us = router_.now_us() + kReplicaAvoidedUs;
    }
    begin_lookup(table);
}

void ShardDirectory::note_success(const std::string& table, const std::string& node, const std::string& leader) {
    Entry& entry = entries_[table];
    if (!leader.empty()) entry.leader = leader;
    for (Replica& replica : entry.replicas) {
        if (replica.node == node) replica.failed_until_us = 0;
    }
}

void ShardDirectory::begin_lookup(const std::string& table) {
    Entry& entry = entries_[table];
    if (router_.now_us() < entry.next_lookup_us) return;
    entry.next_lookup_us = router_.now_us() + router_.world().timeout_us;
    lookups_.add(look_up(table));
}

Task<> ShardDirectory::look_up(std::string table) {
    try {
        const std::vector<pb::Group> groups = co_await router_.groups(table);
        entries_[table].is_missing = groups.empty();
        if (!groups.empty()) learn(groups[0], &entries_[table]);
    } catch (const s3::Error&) {
        // Without a majority in the root group, the last known replicas stay in use.
    }
    entries_[table].next_lookup_us = router_.now_us() + kLookupPauseUs;
}

void ShardDirectory::forget_idle() {
    const uint64_t now_us = router_.now_us();
    if (now_us < forgot_us_ + kLocationIdleUs) return;
    forgot_us_ = now_us;
    std::erase_if(entries_, [now_us](const auto& entry) { return entry.second.read_us + kLocationIdleUs < now_us; });
}

}  // namespace sandstore::search

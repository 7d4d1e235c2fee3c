// Router: the cache of each table's ranges and groups.
#include "services/cluster/router.h"

namespace sandstore::cluster {
namespace {

constexpr uint64_t kRoutesUs = 2'000'000;  // Older routes are looked up again, and stay in use until then.
// Older ones may name a dropped group, and the outcome of a write that is sent there would be unknown.
constexpr uint64_t kRoutesMaxUs = 10'000'000;
constexpr uint64_t kLocationFreshUs = 1'000'000;
constexpr uint64_t kLookupPauseUs = 100'000;
constexpr uint64_t kIdleUs = 600'000'000;

Message groups_query(const std::string& table, bool stale) {
    Message query;
    query->mutable_query()->set_stale(stale);
    query->mutable_query()->mutable_list_groups()->set_table(table);
    return query;
}

std::vector<pb::Group> groups_in(const Message& reply) {
    return {reply->query_result().groups().begin(), reply->query_result().groups().end()};
}

}  // namespace

Task<std::vector<pb::Group>> Router::groups(std::string table, bool stale, uint64_t timeout_us) {
    const Message reply = co_await ask_root(groups_query(table, stale), pb::STATUS_ENOENT, timeout_us);
    co_return groups_in(reply);
}

Task<GroupPointer> Router::find(std::string table, std::string row, Deadline deadline, bool stale) {
    Table* known = &tables_[table];
    if (known->ranges.empty() || now_us() > known->asked_us + kRoutesMaxUs || (known->is_stale && !stale)) {
        co_await learn(table, stale, deadline.left_us() + 1);
        known = &tables_[table];
    } else if (now_us() > known->asked_us + kRoutesUs) {
        known->asked_us = now_us();
        learn_in_background(table, stale);
    }
    const auto next = known->ranges.upper_bound(row);
    co_return next == known->ranges.begin() ? nullptr : std::prev(next)->second;
}

Task<Location> Router::locate(std::string table, GroupClient::Order order) {
    Table* known = &tables_[table];
    // The stable order serves callers that count or ask all replicas, and must not miss one that was just added.
    const bool needs_all = order == GroupClient::Order::kStable && !world_.is_outside;
    if (needs_all || known->ranges.empty() || now_us() > known->asked_us + kLocationFreshUs) {
        known->asked_us = now_us();
        if (!needs_all && !known->ranges.empty() && !world_.dispatcher.peers().trusts_own_replicas()) {
            learn_in_background(table, false);
        } else if (world_.is_outside) {  // A client has no copy of the root group's state.
            co_await try_to_learn(table, false);
        } else {
            const Message reply = co_await ask_node("", pb::ACTOR_FILES, 0, groups_query(table, true));
            const std::vector<pb::Group> found = groups_in(reply);
            found.empty() ? learn_in_background(table, false) : store_ranges(table, found, true);
        }
        known = &tables_[table];
    }
    Location location;
    location.can_recover = !known->is_missing;
    if (known->ranges.empty()) co_return location;
    location.group = known->ranges.begin()->second;
    location.nodes = location.group->data_replicas(order);
    std::vector<std::string> voters;
    for (const pb::GroupReplica& replica : location.group->record().replicas()) {
        if (replica.phase() == pb::GroupReplica::COMES) continue;
        voters.push_back(replica.node());
        if (!replica.witness() && !world_.is_down(replica.node())) ++location.reachable;
    }
    location.can_recover = location.reachable > 0 && reaches_majority(voters);
    co_return location;
}

void Router::expire_routes(const std::string& table) {
    if (const auto found = tables_.find(table); found != tables_.end()) found->second.is_stale = true;
}

std::vector<std::string> Router::known_split_rows(const std::string& table) const {
    std::vector<std::string> rows;
    const auto found = tables_.find(table);
    if (found == tables_.end()) return rows;
    for (const auto& [from, group] : found->second.ranges) {
        if (!from.empty()) rows.push_back(from);
    }
    return rows;
}

GroupPointer Router::client_of(const std::string& table, const pb::Group& record) {
    GroupPointer& client = tables_[table].groups[record.id()];
    if (!client) client = std::make_shared<GroupClient>(world_, [this, table] { learn_in_background(table, false); });
    client->update(record);
    return client;
}

Task<> Router::learn(std::string table, bool stale, uint64_t timeout_us) {
    const uint64_t asked_us = now_us();
    const std::vector<pb::Group> found = co_await groups(table, stale, timeout_us);
    store_ranges(table, found, stale);
    if (stale) co_return;
    // A group that a concurrent lookup has found may be newer than this list.
    for (const auto& [id, group] : tables_[table].groups) group->is_dropped |= group->listed_us < asked_us;
}

void Router::store_ranges(const std::string& table, const std::vector<pb::Group>& found, bool stale) {
    forget_idle();
    Table& known = tables_[table];
    known.asked_us = now_us();
    known.is_stale = stale;
    uint64_t epoch = 0;
    for (const pb::Group& record : found) epoch = std::max(epoch, record.epoch());
    if (stale && !found.empty() && !known.ranges.empty() && epoch < known.epoch) return;
    known.epoch = epoch;
    known.is_missing = found.empty();
    known.ranges.clear();
    for (const pb::Group& record : found) {
        GroupPointer client = client_of(table, record);
        if (record.gone_at_us() == 0) known.ranges[record.range().from()] = std::move(client);
    }
}

void Router::learn_in_background(const std::string& table, bool stale) {
    uint64_t& next_us = tables_[table].next_lookup_us;
    if (now_us() < next_us) return;
    next_us = now_us() + world_.timeout_us;
    lookups_.add(try_to_learn(table, stale));
}

Task<> Router::try_to_learn(std::string table, bool stale) {
    try {
        co_await learn(table, stale, 0);
    } catch (const Error&) {
        // Without a majority in the root group, the last known replicas stay in use.
    }
    tables_[table].next_lookup_us = now_us() + kLookupPauseUs;
}

void Router::forget_idle() {
    if (now_us() < forgot_us_ + kRoutesMaxUs) return;
    forgot_us_ = now_us();
    local_reads_.forget_idle();
    for (auto& [name, table] : tables_) {
        if (table.asked_us + kIdleUs < forgot_us_) table.ranges.clear();
        std::erase_if(table.groups, [this](const auto& group) {
            if (group.second.use_count() > 1 || group.second->listed_us + kIdleUs >= forgot_us_) return false;
            row_bytes_ -= group.second->row_bytes;
            return true;
        });
    }
    std::erase_if(tables_, [this](const auto& table) {
        return table.second.groups.empty() && table.second.asked_us + kIdleUs < forgot_us_;
    });
}

}  // namespace sandstore::cluster

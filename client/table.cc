#include "client/table.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>
#include <utility>

#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"

namespace sandstore {

// --- Tables ----------------------------------------------------------------------------------------------------------

// No table has an escaped name, so the cluster answers as it does for any other invalid one.
ClientStatus Table::make() {
    pb::Mutation mutation;
    mutation.mutable_make_table()->set_name(escape_invalid_utf8(name_));
    return client_.mutate_fully(std::move(mutation)).status();
}

ClientStatus Table::remove() {
    pb::Mutation mutation;
    mutation.mutable_remove_table()->set_name(escape_invalid_utf8(name_));
    groups_.clear();
    clients_.clear();
    return client_.mutate_fully(std::move(mutation)).status();
}

namespace {

Table::NodeAddresses node_addresses_in(const pb::QueryResult& listing) {
    Table::NodeAddresses addresses;
    for (const pb::ChunkPlace& place : listing.chunks()) {
        for (int i = 0; i < std::min(place.replicas_size(), place.addresses_size()); ++i) {
            if (!place.addresses(i).empty()) addresses[place.replicas(i)] = place.addresses(i);
        }
    }
    return addresses;
}

}  // namespace

Result<std::vector<pb::Group>> Table::list(Client& client) {
    NodeAddresses unused;
    return list(client, &unused);
}

Result<std::vector<pb::Group>> Table::list(Client& client, NodeAddresses* addresses) {
    pb::Query query;
    query.mutable_list_groups();
    const Result<pb::QueryResult> found = client.query(std::move(query));
    if (found.status().has_reason(pb::Status::AT_LEVEL_0))
        return std::vector<pb::Group>();  // Such a cluster has no tables.
    if (!found.ok()) return found.status();
    *addresses = node_addresses_in(*found);
    return std::vector<pb::Group>(found->groups().begin(), found->groups().end());
}

ClientOptions Table::options_for(const Client& client, const pb::Group& group, const NodeAddresses& addresses) {
    ClientOptions options = client.options();
    options.group = group.id();
    // In front, because a client keeps only the first kServersMax.
    for (const pb::GroupReplica& replica : group.replicas()) {
        const auto address = addresses.find(replica.node());
        if (address == addresses.end() || std::ranges::count(options.servers, address->second) > 0) continue;
        options.servers.insert(options.servers.begin(), address->second);
    }
    return options;
}

// --- Where the rows are ----------------------------------------------------------------------------------------------

namespace {

// Entry 1 of a log is its configuration. A table without changes reports this version and not 0, which a watch would
// take for "from now on".
constexpr uint64_t kVersionBeforeAll = 1;
constexpr uint64_t kMoveMinUs = 1'000;   // Rows that are on their way to another group are asked for again after this,
constexpr uint64_t kMoveMaxUs = 50'000;  // then after twice as long, up to this.

void wait_for(uint64_t microseconds) {
    std::this_thread::sleep_for(std::chrono::microseconds(microseconds));
}

bool is_within(const pb::KeyRange& range, std::string_view key) {
    return key >= range.from() && (range.to().empty() || key < range.to());
}

// What is in both; they have something in common.
pb::KeyRange common(const pb::KeyRange& range, const pb::KeyRange& other) {
    pb::KeyRange both;
    both.set_from(std::max(range.from(), other.from()));
    both.set_to(range.to().empty() || (!other.to().empty() && other.to() < range.to()) ? other.to() : range.to());
    return both;
}

bool goes_on(const pb::KeyRange& range, const std::string& from) {
    return !from.empty() && (range.to().empty() || from < range.to());
}

}  // namespace

ClientStatus Table::learn(uint64_t timeout_us) {
    pb::Query query;
    query.mutable_list_groups()->set_table(escape_invalid_utf8(name_));
    const Result<pb::QueryResult> found = client_.query(std::move(query), timeout_us);
    if (found.code() == pb::STATUS_ENOENT) {
        groups_.clear();
        return ClientStatus(found.code(), "the table does not exist");
    }
    if (!found.ok()) return found.status();
    groups_.assign(found->groups().begin(), found->groups().end());
    addresses_ = node_addresses_in(*found);
    std::erase_if(groups_, [](const pb::Group& group) { return group.gone_at_us() != 0; });
    std::ranges::sort(groups_, {}, [](const pb::Group& group) { return group.range().from(); });
    std::erase_if(clients_, [this](const auto& client) {
        const auto group = std::ranges::find(groups_, client.first, &pb::Group::id);
        return group == groups_.end() ||
               options_for(client_, *group, addresses_).servers != client.second->options().servers;
    });
    return {};
}

const pb::Group* Table::group_of(std::string_view key, ClientStatus* why) {
    if (groups_.empty()) *why = learn();
    const auto found =
        std::ranges::find_if(groups_, [&](const pb::Group& group) { return is_within(group.range(), key); });
    return found == groups_.end() ? nullptr : &*found;
}

Client& Table::client_of(const pb::Group& group) {
    std::unique_ptr<Client>& client = clients_[group.id()];
    if (client == nullptr) {
        // A watch passes the record that it saw last, whose replicas may have moved since.
        const auto newest = std::ranges::find(groups_, group.id(), &pb::Group::id);
        client = std::make_unique<Client>(options_for(client_, newest == groups_.end() ? group : *newest, addresses_));
    }
    return *client;
}

template <typename Answer, typename Call>
Result<Answer> Table::ask(std::string_view key, const Call& call) {
    uint64_t waited_us = 0;
    for (uint64_t next_us = kMoveMinUs;; next_us = std::min(2 * next_us, kMoveMaxUs)) {
        ClientStatus why;
        const pb::Group* group = group_of(key, &why);
        if (group == nullptr) return why;
        Result<Answer> answer = call(client_of(*group), group->range());
        if (answer.ok() || answer.code() == pb::STATUS_EXDEV) return answer;
        groups_.clear();  // It may be another one by now.
        if (answer.code() != pb::STATUS_ESTALE || waited_us >= client_.options().timeout_us) return answer;
        wait_for(next_us);
        waited_us += next_us;
    }
}

// --- Ranges ----------------------------------------------------------------------------------------------------------

pb::KeyRange Table::all() {
    return {};
}

pb::KeyRange Table::only(std::string_view key) {
    pb::KeyRange range;
    range.set_from(std::string(key));
    range.set_to(std::string(key) + '\0');
    return range;
}

pb::KeyRange Table::with_prefix(std::string_view prefix) {
    pb::KeyRange range;
    range.set_from(std::string(prefix));
    // The first key behind all that begin so.
    std::string end(prefix);
    while (!end.empty() && end.back() == '\xff') end.pop_back();
    if (!end.empty()) ++end.back();
    range.set_to(std::move(end));
    return range;
}

// --- Rows ------------------------------------------------------------------------------------------------------------

Result<pb::KeyRange> Table::first_part(const pb::KeyRange& range) {
    ClientStatus why = learn();
    const pb::Group* group = why.ok() ? group_of(range.from(), &why) : nullptr;
    if (group == nullptr) return why;
    return common(range, group->range());
}

Result<pb::RowsRead> Table::read(const pb::KeyRange& range, uint32_t limit, bool keys_only) {
    constexpr int kUsualLimit = 1000;
    const int wanted = limit == 0 ? kUsualLimit : static_cast<int>(limit);
    pb::RowsRead all;
    pb::KeyRange rest = range;
    while (true) {
        std::string end;
        const auto call = [&](Client& rows, const pb::KeyRange& here) -> Result<pb::RowsRead> {
            const pb::KeyRange part = common(rest, here);
            end = part.to();
            pb::Query query;
            *query.mutable_read_rows()->mutable_range() = part;
            query.mutable_read_rows()->set_limit(static_cast<uint32_t>(wanted - all.rows_size()));
            query.mutable_read_rows()->set_keys_only(keys_only);
            const Result<pb::QueryResult> result = rows.query(std::move(query));
            if (!result.ok()) return result.status();
            return result->rows();
        };
        const Result<pb::RowsRead> part = ask<pb::RowsRead>(rest.from(), call);
        if (!part.ok()) return part.status();
        all.mutable_rows()->MergeFrom(part->rows());
        all.set_version(std::max(part->version(), kVersionBeforeAll));
        const bool ends = !goes_on(range, end);
        all.set_more(part->more() || (!ends && all.rows_size() >= wanted));
        if (all.more() || ends) return all;
        rest.set_from(end);
    }
}

Result<std::optional<pb::TableRow>> Table::get(std::string_view key) {
    const Result<pb::RowsRead> found = read(only(key), 1);
    if (!found.ok()) return found.status();
    return found->rows().empty() ? std::nullopt : std::optional(found->rows(0));
}

namespace {

std::string first_key(const pb::ChangeRows& changes) {
    if (!changes.conditions().empty()) return changes.conditions(0).key();
    if (changes.changes().empty()) return "";
    return changes.changes(0).has_put() ? changes.changes(0).put().key() : changes.changes(0).remove().from();
}

bool are_within(const pb::KeyRange& range, const pb::ChangeRows& changes) {
    const auto is_here = [&](const pb::ChangeRows::Change& change) {
        if (change.has_put()) return is_within(range, change.put().key());
        return is_within(range, change.remove().from()) && !goes_on(change.remove(), range.to());
    };
    return std::ranges::all_of(changes.changes(), is_here) &&
           std::ranges::all_of(changes.conditions(), [&](const auto& of) { return is_within(range, of.key()); });
}

}  // namespace

Result<pb::RowsChanged> Table::change(pb::ChangeRows changes) {
    const auto call = [&](Client& rows, const pb::KeyRange& here) -> Result<pb::RowsChanged> {
        if (!are_within(here, changes)) {
            return ClientStatus(
                pb::STATUS_EXDEV,
                "the keys span several ranges of the table; an atomic change must stay within one range");
        }
        pb::Mutation mutation;
        *mutation.mutable_change_rows() = changes;
        const Result<pb::MutationResult> result = rows.mutate_fully(std::move(mutation));
        if (!result.ok()) return result.status();
        return result->rows();
    };
    return ask<pb::RowsChanged>(first_key(changes), call);
}

Result<pb::RowsChanged> Table::put(std::string_view key, std::string_view value, uint64_t lease_id) {
    pb::ChangeRows changes;
    pb::TableRow* row = changes.add_changes()->mutable_put();
    row->set_key(std::string(key));
    row->set_value(std::string(value));
    row->set_lease_id(lease_id);
    return change(std::move(changes));
}

// --- Leases ----------------------------------------------------------------------------------------------------------

ClientStatus Table::lease_in(const pb::Group& group, pb::LeaseRows lease, uint64_t* id) {
    pb::Mutation mutation;
    *mutation.mutable_lease_rows() = std::move(lease);
    const Result<pb::MutationResult> result = client_of(group).mutate_fully(std::move(mutation));
    if (result.ok()) *id = result->lease_id();
    return result.status();
}

// The first group of a table gives them their numbers, and stays the first one whatever is split or merged. Of a new
// lease all groups have to hear, those too that come meanwhile: after that it is in whatever is split off. When a group
// has gone meanwhile, its rows took the lease along as it was there: then all hear of it once more.
Result<uint64_t> Table::lease(uint64_t lease_id, uint64_t lifetime_us) {
    pb::LeaseRows lease;
    lease.set_lease_id(lease_id);
    lease.set_lifetime_us(lifetime_us);
    bool has_begun = false;
    std::set<uint32_t> seen;
    std::set<uint32_t> told;
    for (uint64_t waited_us = 0;;) {
        if (const ClientStatus status = learn(); !status.ok()) return status;
        std::set<uint32_t> now;
        for (const pb::Group& group : groups_) now.insert(group.id());
        if (!std::ranges::includes(now, seen)) told.clear();
        seen = std::move(now);
        const auto next = std::ranges::find_if(groups_, [&](const auto& group) { return !told.contains(group.id()); });
        if (next == groups_.end()) return lease.lease_id();
        uint64_t id = 0;
        const ClientStatus status = lease_in(*next, lease, &id);
        if (status.code == pb::STATUS_ESTALE && waited_us < client_.options().timeout_us) {
            wait_for(kMoveMaxUs);
            waited_us += kMoveMaxUs;
            continue;
        }
        const bool is_over = lifetime_us == 0 && has_begun && status.code == pb::STATUS_ENOENT;
        if (!status.ok() && !is_over) return status;
        if (!has_begun) lease.set_lease_id(id);
        has_begun = true;
        told.insert(next->id());
        lease.set_adopt(lease_id == 0);
    }
}

}  // namespace sandstore

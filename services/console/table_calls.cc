// Key-value tables. JSON has keys and values in base64, and versions as decimal strings.
#include <algorithm>

#include "actors/keyspace/keys_as_rows.h"
#include "actors/keyspace/keyspace_table.h"
#include "actors/objects/object_keys.h"
#include "actors/table/search_tables.h"
#include "runtime/hex.h"
#include "runtime/text/base64.h"
#include "runtime/text/utf8.h"
#include "services/console/handlers.h"
#include "services/objects/transfer.h"
#include "services/policy/etcd_keys.h"

namespace sandstore::console {
namespace {

constexpr size_t kRowKeyBytesMax = 4096;
constexpr size_t kRowValueBytesMax = 1 << 20;
constexpr size_t kListedValueBytesMax = 4 << 10;
constexpr size_t kListedBytesMax = 256 << 10;  // Of keys and values in one response.
constexpr size_t kWatchedRangesMax = 256;
constexpr uint64_t kWatchWaitMaxS = 10;
constexpr uint64_t kRangePollUs = 200'000;  // Several ranges are polled, and so are rows that are moving.
constexpr int kMovedRetriesMax = 50;

using Groups = std::vector<pb::Group>;

bool is_internal_table(std::string_view table) {
    return is_object_table(table) || is_search_table(table);
}

bool has_etcd_keys(const Call& call) {
    return call.name == keyspace::kKeysTable;
}

// Requests for etcd keys are authorized again when they name their keys.
std::string resource_of_table(const std::string& table) {
    return table == keyspace::kKeysTable ? std::string(kAnyEtcdKey) : "arn:aws:kv:::" + table;
}

// Call::ask(), which for etcd keys translates the request and its reply.
Task<Message> ask_rows(Call& call, Message request, pb::StatusCode tolerated, const pb::Group& group) {
    if (!has_etcd_keys(call)) co_return co_await call.ask(std::move(request), tolerated, group);
    if (request->has_query()) keyspace::translate_request(request->mutable_query());
    if (request->has_mutation()) keyspace::translate_request(request->mutable_mutation());
    Message reply = co_await call.ask(std::move(request), pb::STATUS_OK, group);
    if (reply->has_query_result()) keyspace::translate_result(reply->mutable_query_result());
    if (reply->has_mutation_result()) keyspace::translate_result(reply->mutable_mutation_result());
    demand_ok(cluster::status_of(reply));
    co_return reply;
}

// The same for the queries of a watch, whose failures are in the reply.
Task<Message> poll_rows(Call& call, const pb::Group& group, Message request, uint64_t timeout_us) {
    if (!has_etcd_keys(call)) co_return co_await call.router.ask_group(group, std::move(request), timeout_us);
    keyspace::translate_request(request->mutable_query());
    const Need need = need_of(request.envelope(), &group.name());
    Message reply = co_await call.router.ask_group(group, std::move(request), timeout_us);
    co_await call.authorize(need);
    if (reply->has_query_result()) keyspace::translate_result(reply->mutable_query_result());
    co_return reply;
}

Need table_need(const Call& call, const char* action) {
    if (!is_utf8(call.name)) fail(cluster::kInvalidArgument, "the table name is not valid UTF-8");
    if (is_internal_table(call.name))
        fail(cluster::kAccessDenied, "the tables of buckets and indices are not accessible through this API");
    if (call.name == keyspace::kTable && std::string_view(action) != "kv:Read")
        fail(cluster::kAccessDenied, "the table of the etcd gateway can be changed only through the etcd API");
    if (has_etcd_keys(call) && std::string_view(action).ends_with("Table"))
        fail(cluster::kAccessDenied, "the table of the etcd keys cannot be created or deleted here");
    Need need;
    need.rights.push_back({action, resource_of_table(call.name)});
    return need;
}

std::string key_parameter(const Call& call, std::string_view name) {
    std::string key = name == "key" ? call.required(name) : call.parameter(name);
    if (key.size() > kRowKeyBytesMax)
        fail(cluster::kInvalidArgument, str_cat(name, " has ", key.size(), " bytes (limit ", kRowKeyBytesMax, ")"));
    return key;
}

pb::KeyRange range_of_key(const std::string& key) {
    pb::KeyRange range;
    range.set_from(key);
    range.set_to(key + '\0');
    return range;
}

pb::KeyRange range_of_prefix(const Call& call) {
    pb::KeyRange range;
    std::string end = key_parameter(call, "prefix");
    range.set_from(end);
    while (end.ends_with('\xff')) end.pop_back();
    if (!end.empty()) ++end.back();
    range.set_to(std::move(end));
    return range;
}

// Returns the groups that hold keys of `range`, in order. Each one's range is cut down to those keys.
// The router's cache will not do: a dropped table's replicas serve for a while, and a write to them would be lost.
Task<Groups> groups_with(Call& call, const pb::KeyRange& range) {
    const std::string table = has_etcd_keys(call) ? keyspace::kTable : call.name;
    Groups groups = co_await call.router.groups(table);
    if (groups.empty()) fail({404, "NoSuchTable"}, "no such table: " + call.name);
    Groups found;
    for (pb::Group& group : groups) {
        pb::KeyRange& part = *group.mutable_range();
        if (part.from() < range.from()) part.set_from(range.from());
        if (part.to().empty() || (!range.to().empty() && range.to() < part.to())) part.set_to(range.to());
        if (group.gone_at_us() == 0 && (part.to().empty() || part.from() < part.to()))
            found.push_back(std::move(group));
    }
    if (found.empty()) fail(cluster::kUnavailable, "no range of the table holds these keys yet; try again");
    co_return found;
}

Message read_request(uint32_t limit, bool keys_only) {
    Message request;
    request->mutable_query()->mutable_read_rows()->set_limit(limit);
    request->mutable_query()->mutable_read_rows()->set_keys_only(keys_only);
    return request;
}

// Asks the group that has the first key of `*range`, and cuts the range down to that group's part.
Task<Message> ask_first_range(Call& call, pb::KeyRange* range, Message request) {
    for (int retries = 0;; ++retries) {
        const Groups groups = co_await groups_with(call, *range);
        if (request->has_query()) *request->mutable_query()->mutable_read_rows()->mutable_range() = groups[0].range();
        const pb::StatusCode tolerated = retries < kMovedRetriesMax ? pb::STATUS_ESTALE : pb::STATUS_OK;
        Message reply = co_await ask_rows(call, request.clone(), tolerated, groups[0]);
        if (cluster::status_of(reply).code() == pb::STATUS_OK) {
            *range = groups[0].range();
            co_return reply;
        }
        co_await call.router.world().sleep(kRangePollUs);
    }
}

// Leaves out a value of more than `value_bytes_max`. Adds what it includes to `*bytes`.
Json::Value row_json(const pb::TableRow& row, size_t value_bytes_max, size_t* bytes) {
    const bool has_value = row.value().size() <= value_bytes_max;
    Json::Value json;
    json["key"] = base64_encode(row.key());
    json["value"] = has_value ? Json::Value(base64_encode(row.value())) : Json::Value();
    json["size"] = row.value().size();
    json["version"] = str_cat(row.version());
    json["leased"] = row.lease_id() != 0;
    *bytes += row.key().size() + (has_value ? row.value().size() : 0);
    return json;
}

Json::Value whole_row_json(const pb::TableRow& row) {
    size_t ignored = 0;
    return row_json(row, SIZE_MAX, &ignored);
}

// A watch's position: the version of each range. Versions are comparable only while the ranges stay the same.
class WatchCursor {
 public:
    explicit WatchCursor(const Groups& groups) : versions(groups.size()) {
        std::string text;
        for (const pb::Group& group : groups)
            str_append(&text, group.id(), " ", group.created(), " ", group.recovered_at(), " ",
                       to_hex(group.range().from()), " ", to_hex(group.range().to()), "\n");
        layout_ = to_hex(Signer("watch").sign(text).substr(0, 8));
    }

    // Returns false if the text is for other ranges.
    bool read(std::string_view text) {
        if (s3::take_until(&text, ".") != layout_) return false;
        for (uint64_t& version : versions) {
            const std::optional<uint64_t> number = s3::whole_number(s3::take_until(&text, "."));
            if (!number) fail(cluster::kInvalidArgument, "invalid cursor");
            version = *number;
        }
        return true;
    }

    std::string text() const {
        std::string text = layout_;
        for (const uint64_t version : versions) str_append(&text, ".", version);
        return text;
    }

    std::vector<uint64_t> versions;

 private:
    std::string layout_;
};

Task<Message> ask_version(Call& call, const pb::Group& group) {
    Message request = read_request(1, true);
    *request->mutable_query()->mutable_read_rows()->mutable_range() = group.range();
    return poll_rows(call, group, std::move(request), 0);
}

// Returns nothing while rows are moving to another range.
Task<std::vector<uint64_t>> newest_versions(Call& call, const Groups& groups) {
    std::vector<Task<Message>> asked;
    asked.reserve(groups.size());
    for (const pb::Group& group : groups) asked.push_back(ask_version(call, group));
    std::vector<uint64_t> versions;
    for (const Task<Message>& task : asked) {
        const Message reply = co_await task;
        if (cluster::status_of(reply).code() == pb::STATUS_ESTALE) co_return std::vector<uint64_t>();
        demand_ok(cluster::status_of(reply));
        versions.push_back(reply->query_result().rows().version());
    }
    co_return versions;
}

// Adds whole versions to the response while it has room, and advances `*version` past them. Returns false if changes
// were missed, or if one version has too many.
bool add_changes(const pb::RowChanges& found, uint64_t* version, size_t* bytes, Json::Value* changes) {
    if (found.lost()) return false;
    for (const pb::RowChanges::Change& change : found.changes()) {
        const bool is_full = *bytes > kListedBytesMax || changes->size() >= kPageItemsMax;
        if (is_full && change.row().version() != *version) return true;
        if (changes->size() >= 2 * kPageItemsMax) return false;
        *version = change.row().version();
        changes->append(row_json(change.row(), is_full ? 0 : kListedValueBytesMax, bytes))["deleted"] =
            change.removed();
    }
    *version = found.version();
    return true;
}

// Collects the changes of all ranges. Only a single range is waited for. Returns false if changes were missed.
Task<bool> poll_ranges(Call& call, const Groups& groups, const std::vector<uint64_t>& newest, WatchCursor* cursor,
                       uint64_t wait_us) {
    size_t bytes = 0;
    for (size_t i = 0; i < groups.size(); ++i) {
        const bool is_idle = newest[i] == cursor->versions[i];
        if (is_idle && (groups.size() > 1 || wait_us < kRangePollUs)) continue;
        Message request;
        *request->mutable_query()->mutable_watch_rows()->mutable_range() = groups[i].range();
        request->mutable_query()->mutable_watch_rows()->set_after_version(cursor->versions[i]);
        MemoryReservation for_changes(MemoryUse::kApiRequests);
        if (!is_idle) co_await s3::reserve_or_slow_down(&for_changes, 2 * kRowValueBytesMax);
        const uint64_t timeout_us = is_idle ? wait_us : 0;
        const Message reply = co_await poll_rows(call, groups[i], std::move(request), timeout_us);
        // The next poll finds out why a range did not answer.
        if (cluster::status_of(reply).code() != pb::STATUS_OK) continue;
        if (!add_changes(reply->query_result().row_changes(), &cursor->versions[i], &bytes, &call.result["changes"]))
            co_return false;
    }
    co_return true;
}

}  // namespace

Task<> list_tables(Call& call) {
    const uint64_t limit = call.page_limit();
    Need need;
    need.door = "kv";
    co_await call.authorize(need);
    const Groups groups = co_await call.router.groups("");
    co_await call.authorize(need);
    std::vector<std::string> names;
    const std::string after = call.parameter("after");
    for (const pb::Group& group : groups) {
        const std::string name = group.name() == keyspace::kTable ? std::string(keyspace::kKeysTable) : group.name();
        const bool is_first_range = group.gone_at_us() == 0 && group.range().from().empty();
        if (is_first_range && name > after && !is_internal_table(name)) names.push_back(name);
    }
    std::ranges::sort(names);
    Json::Value& tables = call.result["tables"] = Json::arrayValue;
    call.result["next"] = Json::Value();
    for (const std::string& name : names) {
        Json::Value table;
        table["name"] = name;
        table["readable"] = call.may("kv:Read", resource_of_table(name));
        table["writable"] = call.may("kv:Write", resource_of_table(name));
        if (!table["readable"].asBool() && !table["writable"].asBool()) continue;
        if (tables.size() == limit) {
            call.result["next"] = tables[tables.size() - 1]["name"];
            break;
        }
        tables.append(std::move(table));
    }
}

Task<> create_table(Call& call) {
    co_await call.authorize(table_need(call, "kv:CreateTable"));
    Message request;
    request->mutable_mutation()->mutable_make_table()->set_name(call.name);
    co_await call.ask(std::move(request));
}

Task<> delete_table(Call& call) {
    co_await call.authorize(table_need(call, "kv:DeleteTable"));
    Message request;
    request->mutable_mutation()->mutable_remove_table()->set_name(call.name);
    co_await call.ask(std::move(request));
}

Task<> scan_rows(Call& call) {
    const pb::KeyRange all = range_of_prefix(call);
    const std::optional<std::string> from = from_url_base64(call.parameter("cursor"));
    if (!from || (!from->empty() && !from->starts_with(all.from())))
        fail(cluster::kInvalidArgument, "invalid cursor for this prefix");
    const uint64_t limit = call.page_limit();
    co_await call.authorize(table_need(call, "kv:Read"));
    Json::Value& rows = call.result["rows"] = Json::arrayValue;
    std::optional<std::string> next = std::max(*from, all.from());
    // Empty ranges are skipped, so that only the last page can be empty.
    while (next && rows.empty()) {
        pb::KeyRange part = all;
        part.set_from(*next);
        const Message reply = co_await ask_first_range(call, &part, read_request(limit, false));
        const pb::RowsRead& page = reply->query_result().rows();
        size_t bytes = 0;
        int count = 0;
        while (count < page.rows_size() && bytes <= kListedBytesMax)
            rows.append(row_json(page.rows(count++), kListedValueBytesMax, &bytes));
        if (count > 0 && (page.more() || count < page.rows_size())) {
            next = page.rows(count - 1).key() + '\0';
        } else {
            next = part.to() == all.to() ? std::nullopt : std::optional(part.to());
        }
    }
    call.result["next"] = next ? Json::Value(url_base64(*next)) : Json::Value();
}

Task<> get_row(Call& call) {
    pb::KeyRange range = range_of_key(key_parameter(call, "key"));
    co_await call.authorize(table_need(call, "kv:Read"));
    const Message reply = co_await ask_first_range(call, &range, read_request(1, false));
    if (reply->query_result().rows().rows().empty()) fail(s3::kNoSuchKey, "no such key");
    call.result = whole_row_json(reply->query_result().rows().rows(0));
}

Task<> change_row(Call& call) {
    const std::string key = key_parameter(call, "key");
    pb::KeyRange range = range_of_key(key);
    Message request;
    pb::ChangeRows& changes = *request->mutable_mutation()->mutable_change_rows();
    if (call.query.contains("version")) {
        pb::ChangeRows::Condition& condition = *changes.add_conditions();
        condition.set_key(key);
        condition.set_version(call.number("version", 0, 0, UINT64_MAX));
    }
    co_await call.authorize(table_need(call, "kv:Write"));
    const bool deletes = call.method() == "DELETE";
    if (deletes) {
        *changes.add_changes()->mutable_remove() = range;
    } else {
        std::string value = co_await call.read_body(kRowValueBytesMax);
        pb::TableRow& row = *changes.add_changes()->mutable_put();
        row.set_key(key);
        row.set_value(std::move(value));
    }
    const Message reply = co_await ask_first_range(call, &range, std::move(request));
    const pb::RowsChanged& changed = reply->mutation_result().rows();
    if (changed.refused()) {
        call.code = 409;
        call.result["error"] = "the row has changed since it was read; nothing was written";
        call.result["code"] = "VersionMismatch";
        call.result["current"] = changed.has_found() ? whole_row_json(changed.found()) : Json::Value();
        co_return;
    }
    call.result["version"] = str_cat(changed.version());
    if (deletes) call.result["deleted"] = changed.removed() != 0;
}

Task<> watch_rows(Call& call) {
    const pb::KeyRange range = range_of_prefix(call);
    const uint64_t until_us =
        call.router.now_us() + call.number("wait_s", kWatchWaitMaxS, 0, kWatchWaitMaxS) * s3::kSecondUs;
    const Need need = table_need(call, "kv:Read");
    co_await call.authorize(need);
    std::string position = call.parameter("cursor");
    bool is_lost = false;
    call.result["changes"] = Json::arrayValue;
    for (int moves = 0;;) {
        const Groups groups = co_await groups_with(call, range);
        if (groups.size() > kWatchedRangesMax)
            fail(cluster::kInvalidArgument, str_cat("the prefix covers ", groups.size(), " ranges (limit ",
                                                    kWatchedRangesMax, "): use a longer one"));
        const std::vector<uint64_t> newest = co_await newest_versions(call, groups);
        if (newest.empty()) {
            if (++moves > kMovedRetriesMax)
                fail(cluster::kUnavailable, "the rows are moving to another range; try again");
        } else {
            WatchCursor cursor(groups);
            const bool is_first = position.empty();
            is_lost = !is_first && !cursor.read(position);
            const uint64_t left_us = until_us - std::min(until_us, call.router.now_us());
            if (!is_first && !is_lost) {
                const bool is_complete = co_await poll_ranges(call, groups, newest, &cursor, left_us);
                is_lost = !is_complete;
            }
            if (is_first || is_lost) cursor.versions = newest;
            position = cursor.text();
            if (is_first || is_lost || !call.result["changes"].empty() ||
                call.router.now_us() + kRangePollUs >= until_us)
                break;
        }
        co_await call.router.world().sleep(kRangePollUs);
        call.exchange.demand_client();
    }
    co_await call.authorize(need);
    if (is_lost) call.result["changes"].clear();
    call.memory.resize(call.result["changes"].empty() ? 0 : 2 * kListedBytesMax);
    call.result["cursor"] = position;
    call.result["lost"] = is_lost;
}

}  // namespace sandstore::console

#include "services/search/sources/source_record.h"

#include "actors/table/search_tables.h"
#include "runtime/hex.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kSourceRows = "source/";
constexpr const char* kBehindSourceRows = "source0";
constexpr int kSourceRecordFormat = 1;

std::string encode_source_record(const SourceRecord& record) {
    Json json;
    json.add("format", kSourceRecordFormat);
    json.add("node", record.node);
    json.add("token", record.token);
    json.add("state", record.state);
    json.add("error", record.error);
    json.add("synced_ms", record.synced_ms);
    json.add("documents", record.documents);
    json.add("unreadable", record.unreadable);
    json.add("scan_after", to_hex(record.scan_after));
    Json& requirements = json.add("requirements", Json::array());
    for (const std::string& requirement : record.requirements) requirements.push(requirement);
    return json.dump();
}

SourceRecord decode_source_record(const pb::TableRow& row) {
    SourceRecord record;
    record.version = row.version();
    if (row.value().empty()) return record;
    const Json json = Json::parse(row.value());
    if (json.get("format") != kSourceRecordFormat) return record;
    record.node = json.get("node").text();
    record.token = json.get("token").text();
    record.state = json.get("state").text();
    record.error = json.get("error").text();
    record.synced_ms = json.get("synced_ms").as_int64("synced_ms");
    record.documents = json.get("documents").as_int64("documents");
    record.unreadable = json.get("unreadable").as_int64("unreadable");
    record.scan_after = from_hex(json.get("scan_after").text()).value_or("");
    record.requirements.clear();
    for (const Json& requirement : json.get("requirements").items()) record.requirements.insert(requirement.text());
    return record;
}

Task<pb::RowsRead> read_source_rows(s3::Router& router, std::string from, std::string to, bool keys_only) {
    Message request;
    pb::ReadRows& read = *request->mutable_query()->mutable_read_rows();
    read.mutable_range()->set_from(from);
    read.mutable_range()->set_to(std::move(to));
    read.set_keys_only(keys_only);
    pb::RowsRead rows;
    try {
        Message reply = co_await router.ask_table(kSearchTasksTable, std::move(from), std::move(request));
        rows = std::move(*reply->mutable_query_result()->mutable_rows());
    } catch (const s3::Error& error) {
        if (error.code != s3::kNoSuchBucket) throw;
    }
    co_return rows;
}

}  // namespace

Task<SourceRecord> read_source_record(s3::Router& router, std::string uuid) {
    const std::string key = str_cat(kSourceRows, uuid);
    const pb::RowsRead found = co_await read_source_rows(router, key, key + '\0', false);
    co_return decode_source_record(found.rows().empty() ? pb::TableRow::default_instance() : found.rows(0));
}

Task<std::map<std::string, uint64_t>> read_source_record_versions(s3::Router& router) {
    const pb::RowsRead found = co_await read_source_rows(router, std::string(kSourceRows), kBehindSourceRows, true);
    std::map<std::string, uint64_t> versions;
    for (const pb::TableRow& row : found.rows()) versions.emplace(row.key().substr(kSourceRows.size()), row.version());
    co_return versions;
}

Task<std::optional<uint64_t>> write_source_record(s3::Router& router, std::string uuid, SourceRecord record) {
    const std::string key = str_cat(kSourceRows, uuid);
    if (record.version == 0) {
        Message make;
        make->mutable_mutation()->mutable_make_table()->set_name(kSearchTasksTable);
        co_await router.ask_root(std::move(make), pb::STATUS_EEXIST);
    }
    while (true) {
        Message request;
        pb::ChangeRows& change = *request->mutable_mutation()->mutable_change_rows();
        pb::ChangeRows::Condition& condition = *change.add_conditions();
        condition.set_key(key);
        condition.set_version(record.version);
        pb::TableRow& row = *change.add_changes()->mutable_put();
        row.set_key(key);
        row.set_value(encode_source_record(record));
        const Message reply = co_await router.ask_table(kSearchTasksTable, key, std::move(request));
        const pb::RowsChanged& result = reply->mutation_result().rows();
        if (!result.refused()) co_return result.version();
        if (decode_source_record(result.found()).token != record.token) co_return std::nullopt;
        record.version = result.found().version();
    }
}

Task<> remove_source_record(s3::Router& router, std::string uuid) {
    const std::string key = str_cat(kSourceRows, uuid);
    Message request;
    pb::KeyRange& rows = *request->mutable_mutation()->mutable_change_rows()->add_changes()->mutable_remove();
    rows.set_from(key);
    rows.set_to(key + '\0');
    co_await router.ask_table(kSearchTasksTable, key, std::move(request));
}

}  // namespace sandstore::search

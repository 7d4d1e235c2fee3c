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
    json.add("listed_position", record.listed_position);
    json.add("documents", record.documents);
    json.add("unreadable", record.unreadable);
    if (record.unread) json.add("unread", *record.unread);
    json.add("scan_after", to_hex(record.scan_after));
    Json& requirements = json.add("requirements", Json::array());
    for (const std::string& requirement : record.requirements) requirements.push(requirement);
    if (const std::optional<EmbeddingProgress>& progress = record.embedding) {
        json.add("embedding", Json::object({{"embedded_ms", progress->embedded_ms},
                                            {"pending", progress->pending},
                                            {"truncated", progress->truncated},
                                            {"partial", progress->partial},
                                            {"error", progress->error}}));
    }
    return json.dump();
}

// A time of 0 has a meaning of its own.
std::string durable_part_of(SourceRecord record) {
    record.synced_ms = record.synced_ms != 0 ? 1 : 0;
    record.listed_position = record.listed_position != 0 ? 1 : 0;
    if (record.embedding) record.embedding->embedded_ms = record.embedding->embedded_ms != 0 ? 1 : 0;
    return encode_source_record(record);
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
    if (const Json* position = json.find("listed_position")) record.listed_position = position->as_int64("position");
    record.documents = json.get("documents").as_int64("documents");
    record.unreadable = json.get("unreadable").as_int64("unreadable");
    if (const Json* unread = json.find("unread")) record.unread = unread->as_int64("unread");
    record.scan_after = from_hex(json.get("scan_after").text()).value_or("");
    record.requirements.clear();
    for (const Json& requirement : json.get("requirements").items()) record.requirements.insert(requirement.text());
    if (const Json* progress = json.find("embedding")) {
        const auto number = [progress](const char* name) { return progress->get(name).as_int64(name); };
        record.embedding = EmbeddingProgress{number("embedded_ms"), number("pending"), number("truncated"),
                                             number("partial"), progress->get("error").text()};
    }
    return record;
}

}  // namespace

Task<SourceRecord> read_source_record(cluster::Router& router, std::string uuid) {
    const cluster::Rows rows(router, kSearchTasksTable);
    const pb::TableRow row = co_await rows.get(str_cat(kSourceRows, uuid));
    co_return decode_source_record(row);
}

Task<std::map<std::string, pb::TableRow>> read_source_record_versions(cluster::Router& router) {
    const cluster::Rows rows(router, kSearchTasksTable);
    const std::vector<pb::TableRow> found = co_await rows.list(std::string(kSourceRows), kBehindSourceRows, true);
    std::map<std::string, pb::TableRow> versions;
    for (const pb::TableRow& row : found) versions.emplace(row.key().substr(kSourceRows.size()), row);
    co_return versions;
}

Task<> remove_source_record(cluster::Router& router, std::string uuid) {
    const cluster::Rows rows(router, kSearchTasksTable);
    co_await rows.remove(str_cat(kSourceRows, uuid));
}

cluster::JobLease source_record_lease(cluster::Router& router, const std::string& uuid, const SourceRecord* record,
                                      uint64_t valid_us) {
    cluster::JobLease::Terms terms{
        .key = str_cat(kSourceRows, uuid),
        .valid_us = valid_us,
        .encode = [record](pb::ChangeRows*) { return encode_source_record(*record); },
        .adopt = [record](const pb::TableRow& row) { return decode_source_record(row).token == record->token; },
        .durable_part = [record] { return durable_part_of(*record); }};
    return {{router, kSearchTasksTable}, std::move(terms), record->version};
}

}  // namespace sandstore::search

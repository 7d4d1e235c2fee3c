#include "services/feed/jobs/conflict_log.h"

#include <algorithm>
#include <utility>

#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr int kConflictChangesPerWrite = 64;

std::string conflict_rows_of(const std::string& name) {
    return str_cat(kConflictRows, name, "/");
}

std::string conflict_row(const std::string& name, uint64_t number) {
    return conflict_rows_of(name) + to_hex(big_endian(~number));
}

std::string confirmed_conflicts_row(const std::string& name) {
    return str_cat(kRequestRows, name, "/conflicts");
}

// A version loses once, but its tags can lose again and again.
std::string conflict_id_of(const KeyConflict& conflict) {
    const pb::PairConflict& versions = conflict.versions;
    const std::string what =
        versions.is_of_tags() ? str_cat(conflict.time_us, " ", versions.winner()) : str_cat(versions.loser());
    return to_hex(s3::Hash().add(str_cat(what, "/", conflict.key)).finish());
}

Json::Value conflict_json(const KeyConflict& conflict) {
    const auto text_of = [](uint64_t version) { return version == kNullVersion ? "null" : s3::id_text(version); };
    const pb::PairConflict& versions = conflict.versions;
    Json::Value json;
    json["key"] = escape_invalid_utf8(conflict.key);
    json["time_ms"] = conflict.time_us / 1000;
    json["lost"] = versions.is_of_tags() ? "tags" : versions.is_loser_marker() ? "delete" : "write";
    json["winner"] = text_of(versions.winner());
    if (!versions.is_of_tags()) json["loser"] = text_of(versions.loser());
    if (versions.is_of_tags()) json["lost_tags"] = Json::objectValue;
    for (const pb::NamedValue& tag : versions.lost_tags())
        json["lost_tags"][escape_invalid_utf8(tag.name())] = escape_invalid_utf8(tag.value());
    return json;
}

// The newest first.
Task<std::vector<Json::Value>> read_conflict_rows(Site& site, std::string name, uint32_t limit) {
    std::vector<Json::Value> rows;
    for (std::string after; rows.size() < limit;) {
        const Documents page =
            co_await site.list_page(conflict_rows_of(name), after, limit - static_cast<uint32_t>(rows.size()));
        if (page.empty()) break;
        for (const auto& row : page) rows.push_back(row.second.json);
        after = page.rbegin()->first;
    }
    co_return rows;
}

}  // namespace

Task<> ConflictLog::load() {
    const std::vector<Json::Value> rows = co_await read_conflict_rows(site_, name_, kConflictsKeptMax);
    entries_.clear();
    ids_.clear();
    for (size_t left = rows.size(); left > 0; --left)
        remember({rows[left - 1]["id"].asString(), rows[left - 1]["noted_us"].asUInt64()});
    last_number_ = rows.empty() ? 0 : rows[0]["number"].asUInt64();
}

void ConflictLog::remember(Entry entry) {
    ids_.insert(entry.id);
    entries_.push_back(std::move(entry));
    if (entries_.size() <= kConflictsKeptMax) return;
    ids_.erase(entries_.front().id);
    entries_.pop_front();
}

Task<> ConflictLog::record(std::vector<KeyConflict> conflicts, bool is_from_scan) {
    if (conflicts.empty()) co_return;
    const Mutex::Lock lock = co_await writing_.lock(Deadline(site_.router));
    // After a failure, memory may be ahead of the table.
    if (!std::exchange(is_loaded_, false)) co_await load();
    for (auto next = conflicts.begin(); next != conflicts.end();) {
        pb::ChangeRows request;
        cluster::add_condition(&request, conflict_row(name_, last_number_ + 1), 0);
        for (; next != conflicts.end() && request.changes_size() < kConflictChangesPerWrite; ++next) {
            Entry entry{conflict_id_of(*next), site_.router.wall_us()};
            const bool may_be_dropped = last_number_ > kConflictsKeptMax && next->time_us <= entries_.front().noted_us;
            if (ids_.contains(entry.id) || (is_from_scan && may_be_dropped)) continue;
            Json::Value row;
            row["number"] = ++last_number_;
            row["id"] = entry.id;
            row["noted_us"] = entry.noted_us;
            row["conflict"] = conflict_json(*next);
            cluster::add_put(&request, conflict_row(name_, last_number_), json_line(row));
            if (last_number_ > kConflictsKeptMax)
                cluster::add_removal(&request, conflict_row(name_, last_number_ - kConflictsKeptMax));
            remember(std::move(entry));
        }
        if (request.changes().empty()) break;
        const pb::RowsChanged changed = co_await site_.rows.change(std::move(request));
        if (changed.refused()) cluster::fail(cluster::kOverloaded, "another node has recorded a conflict");
    }
    is_loaded_ = true;
}

Task<OpenConflicts> read_conflicts(Site& site, std::string name, uint32_t limit) {
    const std::vector<Json::Value> rows = co_await read_conflict_rows(site, name, limit);
    OpenConflicts open;
    if (rows.empty()) co_return open;
    const Document confirmed = co_await site.get(confirmed_conflicts_row(name));
    const uint64_t seen = confirmed.json["number"].asUInt64();
    open.count = std::max(seen, rows[0]["number"].asUInt64()) - seen;
    for (const Json::Value& row : rows) {
        if (row["number"].asUInt64() > seen) open.newest.append(row["conflict"]);
    }
    co_return open;
}

Task<uint64_t> confirm_conflicts(Site& site, std::string name) {
    Document confirmed = co_await site.get(confirmed_conflicts_row(name));
    const OpenConflicts open = co_await read_conflicts(site, name, 1);
    confirmed.json["number"] = confirmed.json["number"].asUInt64() + open.count;
    if (open.count != 0) co_await site.put(confirmed_conflicts_row(name), confirmed);
    co_return open.count;
}

Task<> remove_conflicts(Site& site, std::string name) {
    co_await site.rows.remove(confirmed_conflicts_row(name));  // First, or it could hide a later rule's conflicts.
    co_await site.remove_all(conflict_rows_of(name));
}

}  // namespace sandstore::feed

#include "apps/salvage/table_salvage.h"

#include "actors/keyspace/keyspace_table.h"
#include "actors/objects/bucket_name.h"
#include "actors/objects/object_keys.h"
#include "runtime/check.h"
#include "runtime/hex.h"
#include "runtime/text.h"

namespace sandstore {

TableSalvage::TableSalvage(DamagedPages& pages, const pb::Group& group, OnLoss on_loss)
    : pages_(pages), name_(group.name()), on_loss_(std::move(on_loss)) {
    constexpr uint64_t kAboveLostVersions = uint64_t{1} << 48;
    if (pages.open(&damaged_)) return;
    damaged_.rows_.restore(kAboveLostVersions, kAboveLostVersions, group.range().from(), group.range().to());
    damaged_.rows_.merging_.offset = kAboveLostVersions;
    lose_rows("all", group.range().from(), group.range().to());
}

std::string TableSalvage::shown(std::string_view row) const {
    if (is_bucket_table(name_)) return object_key_of(row);
    if (name_ != keyspace::kTable || row.empty()) return std::string(row);
    return row.front() == 'k' ? std::string(row.substr(1)) : str_cat("(internal row ", to_hex(row), ")");
}

void TableSalvage::lose_row(std::string_view row) {
    has_lost_rows_ = true;
    if (is_bucket_table(name_) && kind_of(row) == RowKind::kIndex) return;  // The object is readable without it.
    const std::string what =
        !is_bucket_table(name_)
            ? "the row"
            : str_cat(kind_of(row) == RowKind::kCurrent ? "" : "a noncurrent version or an upload of ", "object ",
                      bucket_of_table(name_), "/", shown(row));
    on_loss_(str_cat(kLostRowPrefix, name_, "/", shown(row)), what + " is lost");
}

void TableSalvage::lose_rows(std::string_view amount, std::string_view from, std::string_view to) {
    has_lost_rows_ = true;
    on_loss_(str_cat(kLostRowPrefix, name_, "/", shown(from), "..."),
             str_cat(amount, amount == "1" ? " row is" : " rows are", " lost, from ",
                     from.empty() ? "the first key" : str_cat("\"", shown(from), "\""),
                     to.empty() ? " to the last key" : str_cat(" to before \"", shown(to), "\"")));
}

void TableSalvage::walk(const OnRow& visit, bool reports) {
    uint64_t visited = 0;
    const OnRow count = [&](std::string_view key, const RowView& row) {
        ++visited;
        visit(key, row);
    };
    const auto visit_packed = [&](const SharedBytes& key, const PackedRow& packed) {
        pages_.trim();
        RowView row;
        if (prefetch_by([&] { row = packed.unpack(); })) return count(key, row);
        if (reports) lose_row(key);
    };
    DamagedMaps::walk(table().rows(), visit_packed, [&](const Gap& gap) { walk_gap(gap, count, reports); });
    // A lost page's number of rows is stored in its parent, which may be damaged too. The total is in the first page.
    const uint64_t total = table().rows().size();
    if (reports && !has_lost_rows_ && visited < total)
        lose_rows(str_cat(total - visited), table().from(), table().to());
}

void TableSalvage::walk_gap(const Gap& gap, const OnRow& visit, bool reports) {
    const std::string_view from = gap.from ? gap.from->view() : table().from();
    const std::string_view to = gap.to ? gap.to->view() : table().to();
    uint64_t weight = 0;  // If it matches, the hashes are intact, and are not those of an older page.
    for (const auto& [key, packed] : gap.guesses) weight += packed.hash();
    uint64_t unnamed = gap.entries;
    for (const auto& guess : gap.guesses) {
        const std::string_view key = guess.first;
        if (key.empty() || key < from || (!to.empty() && key >= to)) continue;
        RowView row;
        const bool has_its_hash =
            prefetch_by([&] { row = guess.second.unpack(); }) && RowTable::hash_of(key, row) == guess.second.hash();
        if (!has_its_hash && weight != gap.weight) continue;
        unnamed -= unnamed == 0 ? 0 : 1;
        if (has_its_hash && weight == gap.weight) {
            visit(key, row);
        } else if (reports) {
            lose_row(key);
        }
    }
    if (unnamed != 0 && reports) lose_rows(str_cat(unnamed), from, to);
}

void TableSalvage::for_each_row(const OnRow& visit) {
    if (name_ == keyspace::kTable) return for_each_keyspace_row(visit);
    is_bucket_table(name_) ? for_each_bucket_row(visit) : walk(visit, true);
}

// Noncurrent versions can only be reached through a current one, so a delete marker replaces one that is lost.
void TableSalvage::for_each_bucket_row(const OnRow& visit) {
    std::string current;
    std::vector<std::pair<std::string, PackedRow>> waiting;  // Of a key without a current version.
    const auto release = [&] {
        for (const auto& [key, row] : std::exchange(waiting, {})) visit(key, row.unpack());
    };
    const auto take = [&](std::string_view key, const RowView& row) {
        if (!waiting.empty() && home_of(waiting.front().first) != home_of(key)) release();
        pb::ObjectVersion newest, marker;
        if (home_of(key) != current && kind_of(key) == RowKind::kVersion &&
            newest.ParseFromString(std::string(row.value))) {
            marker.set_sequence(newest.sequence() + 1);
            marker.set_named(true);
            marker.set_marker(true);
            marker.set_modified_us(newest.replaced_us());
            visit(home_of(key), {marker.SerializeAsString(), row.version, row.version});
            release();
        }
        if (marker.marker() || kind_of(key) == RowKind::kCurrent) current = home_of(key);
        if (home_of(key) == current) return visit(key, row);
        waiting.emplace_back(key, PackedRow(row, 0));
    };
    walk(take, true);
    release();
}

void TableSalvage::rebuild(uint64_t index, TableState* state, const std::function<void()>& on_growth) {
    SANDSTORE_CHECK(state->rows_.rows().empty(), "table ", name_, " would be rebuilt over existing rows");
    state->applied_index_ = index;
    state->clock_us_ = damaged_.clock_us_;
    if (!DamagedMaps::move(&damaged_.sessions_, &state->sessions_)) {
        on_loss_(str_cat(kLostRowPrefix, name_, "/"),
                 "the client sessions are lost, and with them their writes after the last checkpoint");
    }
    RowTable& rows = state->rows_;
    rows.restore(table().version(), table().version(), table().from(), table().to());
    rows.restore_merging(table().merging());
    const auto ignore = [](const auto&) {};
    DamagedMaps::walk(
        table().taken(), [&](uint32_t group, RowTable::Nothing) { rows.restore_taken(group); }, ignore);
    DamagedMaps::walk(
        table().leases(), [&](uint64_t id, const RowTable::Lease& lease) { rows.restore_lease(id, lease.ends_us); },
        ignore);
    constexpr uint64_t kBytesPerGrowth = uint64_t{4} << 20;
    uint64_t told_bytes = 0;
    for_each_row([&](std::string_view key, const RowView& row) {
        if (!rows.restore_row(std::string(key), row)) lose_row(key);  // Its lease is lost.
        if (rows.memory_bytes() < told_bytes + kBytesPerGrowth) return;
        told_bytes = rows.memory_bytes();
        on_growth();
    });
    SANDSTORE_CHECK(has_lost_rows_ || rows.rows().size() >= table().rows().size(), "table ", name_, " keeps ",
                    rows.rows().size(), " of ", table().rows().size(), " rows, but no loss was reported");
    // Clients compare versions, so none may be given twice. The range must still fit the root group's record.
    SANDSTORE_CHECK(rows.version() >= table().version() && rows.from() == table().from() && rows.to() == table().to(),
                    "table=", name_, " version=", rows.version(), " before=", table().version());
}

}  // namespace sandstore

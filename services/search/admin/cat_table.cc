#include "services/search/admin/cat_table.h"

#include <algorithm>

#include "runtime/check.h"
#include "search/base/values.h"
#include "services/search/admin/support.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search::admin {
namespace {

constexpr size_t kShownColumnsMax = 256;

struct CatUnit {
    std::string_view name;
    int64_t size;
};
constexpr CatUnit kByteUnits[] = {{"b", 1},        {"kb", 1 << 10},          {"mb", 1 << 20},
                                  {"gb", 1 << 30}, {"tb", int64_t{1} << 40}, {"pb", int64_t{1} << 50}};
constexpr CatUnit kTimeUnits[] = {{"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}};

int64_t unit_parameter(const Call& call, std::string_view name, std::span<const CatUnit> units) {
    const std::string* given = call.parameter(name);
    if (given == nullptr) return 0;
    for (const CatUnit& unit : units) {
        if (*given == unit.name || *given + "b" == unit.name) return unit.size;
    }
    illegal_argument("failed to parse [", name, "]: unknown unit [", *given, "]");
}

// Without a `fixed_unit`, in the largest unit that fits, cut to one decimal: "1.5kb".
std::string scaled_text(int64_t value, int64_t fixed_unit, std::span<const CatUnit> units) {
    if (fixed_unit != 0) return str_cat(value / fixed_unit);
    const CatUnit* unit = units.data();
    for (const CatUnit& larger : units) {
        if (value >= larger.size) unit = &larger;
    }
    const int64_t tenths = value % unit->size * 10 / unit->size;
    return str_cat(value / unit->size, tenths == 0 ? "" : str_cat(".", tenths), unit->name);
}

// The name and the readable form of a size or a duration, or null for another member.
Json::Member readable_member(const Json::Member& member) {
    if (!member.value.is_number() || member.key.starts_with("start_") || member.key.starts_with("end_")) return {};
    for (const std::string_view suffix : {"_in_bytes", "_in_nanos", "_in_millis", "_millis"}) {
        if (!member.key.ends_with(suffix)) continue;
        std::string name = member.key.substr(0, member.key.size() - suffix.size());
        const int64_t value = parse_int64(member.value.text()).value_or(0) / (suffix == "_in_nanos" ? 1'000'000 : 1);
        if (suffix == "_in_bytes") return {std::move(name), scaled_text(value, 0, kByteUnits)};
        return {std::move(name), value == 0 ? "0s" : scaled_text(value, 0, kTimeUnits)};
    }
    return {};
}

void add_readable_members(Json* json) {
    if (json->is_array()) {
        for (Json& item : json->items()) add_readable_members(&item);
    }
    if (!json->is_object()) return;
    for (size_t at = json->members().size(); at-- > 0;) {
        Json::Member& member = json->members()[at];
        if (member.key != "metadata") add_readable_members(&member.value);  // A snapshot's metadata is the user's.
        Json::Member readable = readable_member(member);
        if (!readable.value.is_null()) (*json)[readable.key] = std::move(readable.value);
    }
}

bool is_cell_less(const Json& a, const Json& b) {
    if (a.is_null() || b.is_null()) return a.is_null() && !b.is_null();
    if (a.is_number() && b.is_number()) return a.as_double("cell") < b.as_double("cell");
    return a.text() < b.text();
}

std::string align_rows(const std::vector<std::vector<std::string>>& rows, const std::vector<bool>& is_right,
                       std::string_view separator) {
    std::vector<size_t> widths(is_right.size());
    for (const std::vector<std::string>& row : rows) {
        for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
    }
    std::string text;
    for (const std::vector<std::string>& row : rows) {
        for (size_t i = 0; i < row.size(); ++i) {
            const bool is_last = i + 1 == row.size();
            const std::string padding(widths[i] - row[i].size(), ' ');
            str_append(&text, is_right[i] ? padding : "", row[i], is_right[i] || is_last ? "" : padding,
                       is_last ? "" : separator);
        }
        text += '\n';
    }
    return text;
}

}  // namespace

CatTable::CatTable(Call& call, std::span<const CatColumn> columns)
    : call_(call),
      columns_(columns),
      has_headings_(call.bool_parameter("v", false)),
      bytes_unit_(unit_parameter(call, "bytes", kByteUnits)),
      time_unit_ms_(unit_parameter(call, "time", kTimeUnits)) {
    const bool accepts_json = call.header("accept").starts_with("application/json");
    const std::string format = call.text_parameter("format", accepts_json ? "json" : "text");
    is_json_ = format == "json" || format == "application/json";
    if (!is_json_ && format != "text" && format != "txt" && format != "text/plain") {
        unsupported("the format [", format, "]; use [text] or [json]");
    }
    choose_columns();
    for (const std::string& given : call.list_parameter("s")) {
        const bool is_descending = given.ends_with(":desc");
        const std::string name = is_descending || given.ends_with(":asc") ? given.substr(0, given.rfind(':')) : given;
        const size_t column = find_column(name);
        if (column == columns_.size()) illegal_argument("Unable to sort by unknown sort key `", name, "`");
        sort_keys_.push_back({column, is_descending});
    }
}

size_t CatTable::find_column(std::string_view name) const {
    auto found = std::ranges::find(columns_, name, &CatColumn::name);
    if (found == columns_.end()) {
        found = std::ranges::find_if(
            columns_, [&](const CatColumn& column) { return has_metric(split_list(column.aliases), name); });
    }
    return static_cast<size_t>(found - columns_.begin());
}

// As in OpenSearch, `h` skips the names that it does not know.
void CatTable::choose_columns() {
    const std::vector<std::string> requested = call_.list_parameter("h");
    const bool has_timestamps = call_.bool_parameter("ts", true);
    const auto show = [&](size_t column, std::string_view heading) {
        const std::string_view name = columns_[column].name;
        if (!has_timestamps && (name == "epoch" || name == "timestamp")) return;
        if (shown_.size() < kShownColumnsMax && std::ranges::count(shown_, heading, &Shown::heading) == 0) {
            shown_.push_back({column, std::string(heading)});
        }
    };
    for (size_t column = 0; column < columns_.size() && requested.empty(); ++column) {
        if (columns_[column].is_default) show(column, columns_[column].name);
    }
    for (const std::string& name : requested) {
        if (const size_t column = find_column(name); column < columns_.size()) show(column, name);
        if (name.find('*') == std::string::npos) continue;
        const auto matches = [&](std::string_view known) { return matches_pattern(name, known); };
        for (size_t column = 0; column < columns_.size(); ++column) {
            if (matches(columns_[column].name) || std::ranges::any_of(split_list(columns_[column].aliases), matches)) {
                show(column, columns_[column].name);
            }
        }
    }
}

bool CatTable::uses_columns_from(size_t first) const {
    const auto is_later = [first](const auto& used) { return used.column >= first; };
    return std::ranges::any_of(shown_, is_later) || std::ranges::any_of(sort_keys_, is_later);
}

void CatTable::add_row(std::vector<Json> cells) {
    SANDSTORE_CHECK(cells.size() == columns_.size(), "cells=", cells.size(), " columns=", columns_.size());
    rows_.push_back(std::move(cells));
}

void CatTable::sort_rows() {
    std::ranges::stable_sort(rows_, [this](const std::vector<Json>& a, const std::vector<Json>& b) {
        for (const SortKey& key : sort_keys_) {
            if (is_cell_less(a[key.column], b[key.column])) return !key.is_descending;
            if (is_cell_less(b[key.column], a[key.column])) return key.is_descending;
        }
        return false;
    });
}

std::string CatTable::cell_text(const Json& cell, size_t column) const {
    const CatColumn::Kind kind = cell.is_number() ? columns_[column].kind : CatColumn::Kind::kText;
    if (kind == CatColumn::Kind::kBytes) return scaled_text(cell.as_int64("cell"), bytes_unit_, kByteUnits);
    if (kind == CatColumn::Kind::kMillis) return scaled_text(cell.as_int64("cell"), time_unit_ms_, kTimeUnits);
    return cell.text();
}

std::string CatTable::render_help() const {
    std::vector<std::vector<std::string>> lines;
    for (const CatColumn& column : columns_) {
        lines.push_back({std::string(column.name), std::string(column.aliases), std::string(column.description)});
    }
    return align_rows(lines, std::vector<bool>(3), " | ");
}

std::string CatTable::render_text() const {
    std::vector<std::vector<std::string>> lines(has_headings_ ? 1 : 0);
    std::vector<bool> is_right;
    for (const Shown& shown : shown_) {
        is_right.push_back(columns_[shown.column].kind != CatColumn::Kind::kText);
        if (has_headings_) lines[0].push_back(shown.heading);
    }
    for (const std::vector<Json>& row : rows_) {
        std::vector<std::string>& line = lines.emplace_back();
        for (const Shown& shown : shown_) line.push_back(cell_text(row[shown.column], shown.column));
    }
    return align_rows(lines, is_right, " ");
}

std::string CatTable::render_json() const {
    Json list = Json::array();
    for (const std::vector<Json>& row : rows_) {
        Json& object = list.push(Json::object());
        for (const Shown& shown : shown_) {
            const Json& cell = row[shown.column];
            object.add(shown.heading, cell.is_null() ? cell : cell_text(cell, shown.column));
        }
    }
    return list.dump();
}

Task<> CatTable::respond() {
    if (call_.bool_parameter("help", false)) {
        co_await call_.respond_text(render_help());
        co_return;
    }
    const auto render = [this] {
        sort_rows();
        return is_json_ ? render_json() : render_text();
    };
    std::string body = co_await call_.shared.pool.run(render);
    const Task<> responding = is_json_ ? call_.respond_rendered(std::move(body)) : call_.respond_text(std::move(body));
    co_await responding;
}

Json cat_epoch(const Call& call) {
    return wall_ms(call) / 1000;
}

Json cat_time_of_day(const Call& call) {
    return cat_time_of_day(wall_ms(call));
}

Json cat_time_of_day(int64_t time_ms) {
    const auto seconds = static_cast<int>(time_ms / 1000 % 86'400);
    return str_format("%02d:%02d:%02d", seconds / 3600, seconds / 60 % 60, seconds % 60);
}

Task<> respond_with_units(Call& call, Json response, int status) {
    const auto add = [&response] {
        add_readable_members(&response);
        return std::move(response);
    };
    if (call.bool_parameter("human", false)) response = co_await call.shared.pool.run(add);
    co_await call.respond(std::move(response), status);
}

}  // namespace sandstore::search::admin

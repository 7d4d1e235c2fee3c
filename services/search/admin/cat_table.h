// A table of the _cat API, with the parameters v, h, s, help, bytes, time and format, and the same units in JSON.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "services/search/core/call.h"

namespace sandstore::search::admin {

struct CatColumn {
    enum class Kind : uint8_t { kText, kNumber, kBytes, kMillis };  // All but text are aligned to the right.

    std::string_view name;
    std::string_view aliases;  // Separated by commas.
    std::string_view description;
    Kind kind = Kind::kText;
    bool is_default = true;
};

class CatTable {
 public:
    // Reads the request's parameters, and throws 400 for invalid ones. `columns` must outlive this.
    CatTable(Call& call, std::span<const CatColumn> columns);

    bool uses_columns_from(size_t first) const;  // Whether the request shows, or sorts by, that column or a later one.
    // One value for each column: a string, a number or null.
    void add_row(std::vector<Json> cells);
    Task<> respond();

 private:
    struct Shown {
        size_t column = 0;
        std::string heading;
    };
    struct SortKey {
        size_t column = 0;
        bool is_descending = false;
    };

    size_t find_column(std::string_view name) const;  // The number of columns if there is none.
    void choose_columns();
    void sort_rows();
    std::string cell_text(const Json& cell, size_t column) const;
    std::string render_help() const;
    std::string render_text() const;
    std::string render_json() const;

    Call& call_;
    std::span<const CatColumn> columns_;
    std::vector<Shown> shown_;
    std::vector<SortKey> sort_keys_;
    bool is_json_ = false;
    bool has_headings_ = false;
    int64_t bytes_unit_ = 0;  // 0: the largest that fits.
    int64_t time_unit_ms_ = 0;
    std::vector<std::vector<Json>> rows_;
};

// The first two columns of some tables: seconds since the epoch, and HH:MM:SS in UTC.
Json cat_epoch(const Call& call);
Json cat_time_of_day(const Call& call);
Json cat_time_of_day(int64_t time_ms);

// For responses with sizes and durations. With the parameter `human`, it adds "size": "1.5kb" to "size_in_bytes": 1536,
// and so on.
Task<> respond_with_units(Call& call, Json response, int status = 200);

}  // namespace sandstore::search::admin

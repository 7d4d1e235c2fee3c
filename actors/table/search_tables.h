// The names of the tables that belong to search (docs/guides/search.md). They contain a colon, which a user's table
// cannot.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/features.h"
#include "runtime/text.h"

namespace sandstore {

inline constexpr uint32_t kSearchLevel = feature::kSearch;
inline constexpr std::string_view kSearchTablePrefix = "search:";
// Its rows are the indices, aliases, templates and cluster settings. It is never split.
inline constexpr const char* kSearchCatalogTable = "search:catalog";
// Its rows are the running tasks and their results. It is placed like the catalog, and can be lost without harm.
inline constexpr const char* kSearchTasksTable = "search:tasks";

constexpr bool is_search_table(std::string_view name) {
    return name.starts_with(kSearchTablePrefix);
}

// A shard is a table of one range, "search:UUID:NUMBER", whose rows are its recent writes (actors/shard/shard_rows.h).
constexpr bool is_shard_table(std::string_view name) {
    return is_search_table(name) && name.rfind(':') >= kSearchTablePrefix.size();
}

// `index_uuid` consists of letters, digits, '-' and '_'.
inline std::string shard_table(std::string_view index_uuid, uint32_t shard) {
    return str_cat(kSearchTablePrefix, index_uuid, ":", shard);
}

// Of a name for which is_shard_table() holds.
constexpr std::string_view index_uuid_of(std::string_view table) {
    return table.substr(kSearchTablePrefix.size(), table.rfind(':') - kSearchTablePrefix.size());
}

}  // namespace sandstore

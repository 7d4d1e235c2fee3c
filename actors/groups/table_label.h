// How health reports name a table.
#pragma once

#include <string>
#include <string_view>

#include "actors/objects/object_keys.h"
#include "actors/table/search_tables.h"
#include "runtime/text.h"

namespace sandstore {

// "table jobs", "bucket photos" for the table that holds a bucket's objects (s3.photos.ID), or "shard 0 of index UUID".
inline std::string table_label(std::string_view table) {
    if (is_shard_table(table)) {
        return str_cat("shard ", table.substr(table.rfind(':') + 1), " of index ", index_uuid_of(table));
    }
    if (table == kSearchTasksTable) return "the table of search tasks";
    if (is_search_table(table)) return "the search catalog";
    const size_t last_dot = table.rfind('.');
    if (!is_object_table(table) || last_dot < kObjectTables.size()) return str_cat("table ", table);
    return str_cat("bucket ", table.substr(kObjectTables.size(), last_dot - kObjectTables.size()));
}

}  // namespace sandstore

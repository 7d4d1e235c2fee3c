// How health reports name a table.
#pragma once

#include <string>
#include <string_view>

#include "actors/objects/object_keys.h"
#include "runtime/text.h"

namespace sandstore {

// "table jobs", or "bucket photos" for the table that holds a bucket's objects (s3.photos.ID).
inline std::string table_label(std::string_view table) {
    const size_t last_dot = table.rfind('.');
    if (!is_object_table(table) || last_dot < kObjectTables.size()) return str_cat("table ", table);
    return str_cat("bucket ", table.substr(kObjectTables.size(), last_dot - kObjectTables.size()));
}

}  // namespace sandstore

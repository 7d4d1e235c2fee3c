// Admission control for indices and fields. Parsed mappings and the field tables of segments stay in memory while
// their shards are open, and they return after a restart, so they can only be limited when they are added.
#pragma once

#include "services/search/catalog/catalog_rows.h"

namespace sandstore::search {

// Throws 429 if `after` begins to create an index or enlarges a mapping, although the existing ones already take a
// large part of this node's memory. Thread-safe.
void check_mapping_memory(const CatalogState& before, const CatalogState& after);

}  // namespace sandstore::search

// The settings index.sort.*. They are checked as in OpenSearch, but segments keep their documents in write order: a
// search skips blocks by their lowest and highest values instead.
#pragma once

#include "search/index/flat_settings.h"

namespace sandstore::search {

class Mapping;

// Throws 400 if the settings are invalid or do not fit the mapping. Does nothing without them.
void check_index_sort(const FlatSettings& settings, const Mapping& mapping);

}  // namespace sandstore::search

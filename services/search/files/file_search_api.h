// The route /_file_search, with which the command, the console and programs search the attached indices.
#pragma once

#include <span>

#include "services/search/core/route.h"

namespace sandstore::search {

std::span<const Route> file_search_routes();  // They need the Indexer.

}  // namespace sandstore::search

// Turns what a user may read into a query on the fields of an attached index.
#pragma once

#include <span>

#include "search/base/json.h"
#include "services/search/sources/file_permissions.h"

namespace sandstore::search {

Json readable_files_query(std::span<const ReadableArea> areas);

}  // namespace sandstore::search

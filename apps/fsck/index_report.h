// fsck's part for search indices. The check itself is behind search_tools() (apps/common/search_tools.h).
#pragma once

#include <json/json.h>

#include "apps/common/search_tools.h"

namespace sandstore {

// The report is empty if the cluster does not use search. A build without search reports indices as unchecked.
IndexReport look_at_indices(const ClientOptions& options, bool drops_orphans);

void print_indices(const IndexReport& report, size_t findings_max);
Json::Value json_of_indices(const IndexReport& report);

}  // namespace sandstore

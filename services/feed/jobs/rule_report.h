// What `replicate status` and `replicate diff` show of a rule. They change nothing, and work while it is paused or
// stopped. Tasks throw cluster::Error.
#pragma once

#include "services/feed/jobs/site.h"

namespace sandstore::feed {

// `conflicts_max` limits the list of a two-way rule's conflicts, and is at least 1.
Task<Json::Value> rule_status(Site& site, std::string name, Document definition, uint32_t conflicts_max = 1);
// Compares a page of the keys after `after`. Returns `equal`, `differences` (key, kind, detail) and, unless it has
// reached the end, the next `after`, URL-encoded.
Task<Json::Value> rule_differences(Site& site, std::string name, Document definition, std::string after);

}  // namespace sandstore::feed

// The conditions of rollovers and of lifecycle policies, such as "max_age": "7d" and "min_doc_count": 1000.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/index/metadata.h"
#include "services/search/core/call.h"

namespace sandstore::search {

// Throws 400 unless `conditions` is an object whose keys are in the space-separated `known` and have valid values.
void check_conditions(const Json& conditions, std::string_view object, std::string_view known);

// Returns an object with a boolean for each of the checked conditions, under a key such as "[max_age: 7d]". A shard
// that does not answer counts as empty, so an outage can only delay an action. The arguments must outlive the task.
Task<Json> evaluate_conditions(Call& call, const Metadata& metadata, IndexPointer index, const Json& conditions);
bool is_any_met(const Json& results);  // Also true if there are no conditions.

}  // namespace sandstore::search

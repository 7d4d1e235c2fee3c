// Rollover: creates the next index of an alias, and makes it the alias's write index in the same change of the catalog
// (search/index/records.h). Of concurrent rollovers of one index, exactly one succeeds. The tasks throw Error.
#pragma once

#include <string>

#include "search/index/metadata.h"
#include "services/search/core/call.h"

namespace sandstore::search {

// Checks the user's permissions and returns the new index's definition. An empty `name` stands for the name of `old`
// with its number raised. `body` has "settings", "mappings" and "aliases", or is null.
Task<IndexPointer> plan_rollover(Call& call, MetadataPointer metadata, std::string alias, IndexPointer old,
                                 std::string name, Json body);
Task<> carry_out_rollover(Call& call, IndexPointer planned);

Task<> handle_rollover(Call& call);

}  // namespace sandstore::search

// Cuts the passages around matches out of a field's values, picks the best, and marks the matches in them.
#pragma once

#include <string_view>
#include <vector>

#include "search/base/budget.h"
#include "search/base/json.h"
#include "search/highlight/matcher.h"
#include "search/highlight/options.h"

namespace sandstore::search {

// Returns an array of fragments, or null if there are none. With `keeps_values_whole` each value is one passage.
// Reserves the memory of the fragments in `budget`.
Json make_fragments(const std::vector<std::string_view>& values, std::vector<HighlightMatch> matches,
                    const HighlightOptions& options, bool keeps_values_whole, Budget* budget);

}  // namespace sandstore::search

// Finds a few parts of a long text that have matches. Analysis is slow, so a search for the terms' bytes says where to
// look first. The parts need not have the best matches, and one that only a synonym or a stem gives can be missed.
#pragma once

#include "search/highlight/matcher.h"

namespace sandstore::search {

// Returns up to `count` parts of `text` that do not overlap, in their order. A short text is returned whole.
std::vector<std::string_view> find_excerpts(std::string_view text, const Field& field, const HighlightMatcher& matcher,
                                            size_t count, Budget* budget);

}  // namespace sandstore::search

// Queries whose matches are listed while they are planned, in Plan::neighbors.
#pragma once

#include <vector>

#include "search/query/matcher.h"

namespace sandstore::search::queries {

MatcherPtr match_neighbors(const Plan& plan, Workspace* workspace);

// The matches of an ids query among nested objects, which have the id of their top-level document.
std::vector<Neighbor> objects_with_ids(const Query& query, Planner* planner);

}  // namespace sandstore::search::queries

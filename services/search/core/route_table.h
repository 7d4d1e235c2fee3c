// Routes a request of the search API, and explains which of OpenSearch's APIs Sandstore lacks.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "services/search/core/call.h"
#include "services/search/core/route.h"

namespace sandstore::search {

struct FoundRoute {
    const Route* route = nullptr;
    Call::Values path_values;
    std::string allowed;  // As in RouteTable::Match.
};

// Throws 400 for an OpenSearch API that Sandstore lacks.
FoundRoute find_route(const RouteTable<Route>& table, std::string_view method,
                      const std::vector<std::string>& segments);

}  // namespace sandstore::search

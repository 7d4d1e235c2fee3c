// Finds the route of a request.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "services/search/core/call.h"
#include "services/search/core/route.h"

namespace sandstore::search {

class RouteTable {
 public:
    struct Match {
        const Route* route = nullptr;
        Call::Values path_values;
        std::vector<std::string> allowed;  // Without a route: the methods of this path. Empty: the path is unknown.
    };

    void add(std::span<const Route> routes);  // They must outlive the table.

    // The most specific pattern decides, whatever the method. Throws 400 for an OpenSearch API that Sandstore lacks.
    Match match(std::string_view method, const std::vector<std::string>& segments) const;

 private:
    struct Pattern {
        std::vector<std::string> segments;
        const Route* route;
    };

    std::vector<Pattern> patterns_;
};

}  // namespace sandstore::search

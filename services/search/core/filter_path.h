// The `filter_path` parameter, which selects parts of a response.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "search/base/json.h"

namespace sandstore::search {

class FilterPath {
 public:
    // `list` has dotted paths, separated by commas. `*` matches within one name and `**` any number of names; a leading
    // `-` excludes. Throws 400 if the list is too long.
    explicit FilterPath(std::string_view list);

    // Applies the exclusions and then the inclusions. Objects and arrays of which nothing remains are left out.
    Json apply(Json response) const;

 private:
    // The names of all paths, in order. An empty name ends a path.
    struct Paths {
        std::vector<std::string> names;
        std::vector<size_t> starts;
    };

    // Returns whether anything of `value` remains. `positions` are the names that its members may match.
    static bool filter(const Paths& paths, const std::vector<size_t>& positions, bool includes, Json* value);

    Paths includes_;
    Paths excludes_;
};

}  // namespace sandstore::search

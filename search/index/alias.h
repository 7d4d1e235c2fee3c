// One index's membership in an alias.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "search/base/json.h"

namespace sandstore::search {

inline constexpr size_t kAliasesOfIndexMax = 10'000;

struct Alias {
    // `body` is the object that follows the alias's name in a request. Throws 400.
    static Alias parse(std::string name, const Json& body);
    Json to_json() const;  // Without the name.

    std::string name;
    Json filter;                 // A query. Null: none.
    std::string index_routing;   // Empty: none.
    std::string search_routing;  // A comma-separated list. Empty: none.
    std::optional<bool> is_write_index;
    std::optional<bool> is_hidden;
};

// Of an object with one member for each alias. The result is ordered by name.
std::vector<Alias> parse_aliases(const Json& aliases);
Json aliases_to_json(const std::vector<Alias>& aliases);

}  // namespace sandstore::search

// Selects the parts of a document's source that a search, a get or an update returns (`_source`).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/json.h"

namespace sandstore::search {

// The default selects the whole source. Patterns are dotted paths in which `*` matches any characters, dots included.
struct SourceFilter {
    // From a `_source` member: a boolean, a pattern, an array of patterns, or {"includes":..., "excludes":...}.
    // Throws 400 for anything else.
    static SourceFilter parse(const Json& value);
    // From the URL parameters `_source`, `_source_includes` and `_source_excludes`. Empty if none of them is given.
    static std::optional<SourceFilter> from_parameters(std::optional<std::string_view> source,
                                                       std::optional<std::string_view> includes,
                                                       std::optional<std::string_view> excludes);

    Json to_json() const;  // For parse().
    bool selects_all() const { return enabled && includes.empty() && excludes.empty(); }

    // The value of the response's `_source` member. `source` must be a JSON object. If selects_all(), the result is
    // raw JSON with exactly the bytes of `source`. Does not look at `enabled` otherwise.
    Json apply(std::string source) const;
    // The text of `source` without the top-level members of which apply() would keep nothing. Needs `includes`.
    std::string narrow(const Json& source) const;

    bool enabled = true;                // If false, the response has no `_source`.
    std::vector<std::string> includes;  // Empty: everything.
    std::vector<std::string> excludes;
};

}  // namespace sandstore::search

// Resolves the index part of a request: lists, wildcards, exclusions, _all, aliases and date math.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "search/index/metadata.h"

namespace sandstore::search {

// The defaults are those of a search.
struct ResolveOptions {
    void set_expand_wildcards(std::string_view list);  // Of "open", "closed", "hidden", "all" and "none". Throws 400.

    bool ignore_unavailable = false;
    bool allow_no_indices = true;
    bool expand_open = true;
    bool expand_closed = false;
    bool expand_hidden = false;
    bool forbid_closed = true;  // A closed index is an error, or is skipped with ignore_unavailable.
    bool allow_aliases = true;
    int64_t now_ms = 0;  // For date math.
    // Whether the user may use the index of this name. Wildcards skip other indices. Naming one, directly or through an
    // alias, throws security_exception (403), as does a name that is neither known nor permitted. Empty: all.
    std::function<bool(std::string_view name)> is_permitted;
};

struct ResolvedIndex {
    IndexPointer index;
    // A query that restricts the search, if the index was reached only through aliases with filters. Otherwise null.
    Json filter;
    // The search routing values, if the index was reached only through aliases that have some. Otherwise empty.
    std::vector<std::string> routing;
    std::vector<std::string> aliases;  // Through which it was reached.
    bool is_direct = false;            // It was also, or only, reached by its own name.
};

// `expression` is a comma-separated list; an empty one means all indices. Returns each index once, ordered by name.
// Throws index_not_found_exception (404) and index_closed_exception (400) as `options` say. Does not check blocks.
std::vector<ResolvedIndex> resolve_indices(const Metadata& metadata, std::string_view expression,
                                           const ResolveOptions& options);

// The index of a request for one document.
struct DocumentTarget {
    // Combines the request's routing (empty: none) with the alias's. Throws 400 if they conflict.
    std::string routing(std::string_view requested) const;

    IndexPointer index;
    const Alias* alias = nullptr;  // In `index`, if the name was an alias.
};

// `name` is one index or alias after resolve_date_math(). Both functions check the index's state and blocks.
// For a write: an alias stands for its write index, and throws 400 without one. `index` is null if the name is unknown.
DocumentTarget resolve_write_target(const Metadata& metadata, std::string_view name);
// For a get: throws 404 if the name is unknown, and 400 for an alias of several indices.
DocumentTarget resolve_read_target(const Metadata& metadata, std::string_view name);

// Turns "<logs-{now/d}>" into "logs-2024.05.06". Returns other names unchanged. Throws 400.
std::string resolve_date_math(std::string_view name, int64_t now_ms);

// These throw invalid_index_name_exception and invalid_alias_name_exception (400).
void check_index_name(std::string_view name);
void check_alias_name(std::string_view name);

}  // namespace sandstore::search

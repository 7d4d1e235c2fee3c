// The body of a request to /_file_search (docs/guides/search-files.md).
#pragma once

#include <string>
#include <vector>

#include "search/index/attached_source.h"

namespace sandstore::search {

inline constexpr size_t kFileHitsWindow = 10'000;  // Bounds `from` plus `size`.

struct FileRequest {
    static FileRequest parse(const Json& body);  // Throws 400.

    // The filters by path, type and date for an index of `source`, as an array. Null: no file of it has the path.
    Json filters_for(const AttachedSource& source) const;

    std::string query;  // Empty: only the sources are listed.
    size_t from = 0;
    size_t size = 10;
    bool words_only = false;
    bool lists_unread = false;  // In place of a query: the hits are the files that were not fully read.
    bool has_snippets = true;
    bool is_preview = false;  // Snippets are many and long. Without a query or a match, one has the start of the text.
    std::string message;      // Only the message of a mailbox with this id.
    bool allows_partial_results = false;
    std::vector<std::string> marks;  // Before and after a match in a plain snippet. Empty: snippets are HTML.
    std::string path;
    Json extensions;
    Json modified;  // The bounds of a range query.
};

std::string top_of(const AttachedSource& source);                             // The paths of its files start with this.
Json field_query(std::string_view kind, std::string_view field, Json value);  // Such as a `term` query.
Json key_prefix_query(const std::string& prefix);                             // By SourceEntry::key.

}  // namespace sandstore::search

// The directory or bucket prefix that an index mirrors (docs/guides/search-files.md). It is stored in the settings
// index.source.*, which no request can set or remove.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/index/index_definition.h"

namespace sandstore::search {

inline constexpr std::string_view kSourceSettings = "index.source.";

struct AttachedSource {
    bool operator==(const AttachedSource&) const = default;
    bool is_bucket() const { return !bucket.empty(); }
    std::string text() const;  // "/docs" or "s3://bucket/prefix".

    std::string directory;  // An absolute path without symbolic links. Empty for a bucket.
    std::string bucket;
    std::string prefix;
    std::vector<std::string> exclude = {};  // Patterns of the paths that have no documents.
    bool sends_secrets = false;             // No file is withheld from outside servers.
};

std::optional<AttachedSource> source_in(const FlatSettings& settings);
std::optional<AttachedSource> source_of(const IndexDefinition& index);
void set_source(IndexDefinition* index, const AttachedSource& source);

// Throws cluster_block_exception (403) if the index is attached. `what` is plural, such as "documents".
void refuse_change_if_attached(const IndexDefinition& index, std::string_view what);

}  // namespace sandstore::search

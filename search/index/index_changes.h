// The rules for creating indices and changing aliases. All functions throw Error, and may leave a Metadata half changed
// when they do, so call them on a copy.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/index/metadata.h"

namespace sandstore::search {

inline constexpr std::string_view kIndexExists = "resource_already_exists_exception";

// Makes the definition of a new index from the matching templates and `request`, the body of the PUT or null, and
// checks it with check_can_add().
IndexDefinition plan_index(const Metadata& metadata, const std::string& name, std::string uuid, const Json& request,
                           int64_t now_ms, AnalysisVersion analysis = AnalysisVersion::kLatest);
// Checks that the index's name and aliases fit with those in `metadata`.
void check_can_add(const Metadata& metadata, const IndexDefinition& index);

// The number of shard replicas that an index counts for in cluster.max_shards_per_node. Closed indices count too.
uint64_t shards_counted(const IndexDefinition& index);
// Throws validation_exception if `added` more replicas would exceed the limit. Without data nodes there is none.
void check_shard_limit(const Metadata& metadata, uint64_t added, size_t data_nodes);

struct AliasAction {
    enum class Kind : uint8_t { kAdd, kRemove, kRemoveIndex };

    Kind kind = Kind::kAdd;
    std::vector<std::string> indices;  // Expressions when parsed. The caller replaces them with the names of indices.
    std::vector<std::string> aliases;  // Of kRemove, patterns.
    Alias properties;                  // Of kAdd; its name has no meaning.
    std::optional<bool> must_exist;
};

std::vector<AliasAction> parse_alias_actions(const Json& request);  // The body of POST /_aliases.
void apply_alias_actions(Metadata* metadata, const std::vector<AliasAction>& actions, int64_t now_ms);

void check_untyped_mappings(const Json& mappings);              // Refuses a non-object, and {"_doc": ...}.
std::string join_names(const std::vector<std::string>& names);  // "a, b", for messages.

}  // namespace sandstore::search

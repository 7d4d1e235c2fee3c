// What reads and writes of documents share: finding the index, routing, and the source in a response.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "search/index/index_expression.h"
#include "search/phases/source_filter.h"
#include "services/search/core/call.h"

namespace sandstore::search {

[[noreturn]] void fail_validation(std::string_view problem);  // action_request_validation_exception

// Resolves one index or alias for `permission`, which is kRead or kWrite, and authorizes the concrete index. The result
// of a write has no index if the name is unknown. A user without the permission gets 403 rather than any other error.
DocumentTarget authorized_target(Call& call, const Metadata& metadata, Permission permission, const std::string& name);

// Has a large mapping parsed on a worker, so that index.mapping() is quick afterwards.
Task<> load_mapping(Call& call, const IndexDefinition& index);

// Returns the shard of a document, and replaces `*routing` by the one in effect. Throws 400 if it conflicts with the
// alias's, or is required and missing.
uint32_t route_document(const DocumentTarget& target, const std::string& id, std::string* routing);

std::optional<SourceFilter> source_parameters_of(const Call& call);  // `_source` and its two variants.

// The `_source` of a response, after the mapping's own options and `filter`. Null: the response has none.
Json source_for_response(const IndexDefinition& index, const SourceFilter& filter, std::string source);

}  // namespace sandstore::search

// The neural query. The gateway embeds its text once, and the shards receive a knn query.
#pragma once

#include <string_view>
#include <vector>

#include "services/search/core/call.h"

namespace sandstore::search {

// Returns the neural queries anywhere in a search, each as its member {"neural": {FIELD: {...}}}, and outer ones before
// those in their filters. Throws 400 for a malformed one.
std::vector<Json::Member*> find_neural_queries(Json* body);

// Turns `queries`, which point into `body`, into knn queries. `expression` names the indices that are searched. Throws
// 400, 403, and what Embeddings::embed_queries() throws.
Task<> rewrite_neural_queries(Call& call, const Metadata& metadata, std::string_view expression, const Json& body,
                              std::vector<Json::Member*> queries);

// The name under which the caller gets a share of the embeddings server.
std::string embeddings_client_of(const Call& call);

}  // namespace sandstore::search

// Search pipelines, which are records of the catalog. Their only processor is that for hybrid queries.
#pragma once

#include <string_view>

#include "services/search/core/call.h"

namespace sandstore::search {

// For a hybrid query, sets the body's `search_pipeline` to the definition that it names, or to the default of the
// indices in `expression`. For another query, checks and removes it. Throws 400 for an unknown name.
void resolve_search_pipeline(Call& call, const Metadata& metadata, std::string_view expression, Json* body);

// The handlers of /_search/pipeline.
Task<> handle_put_search_pipeline(Call& call);
Task<> handle_get_search_pipelines(Call& call);
Task<> handle_delete_search_pipelines(Call& call);

}  // namespace sandstore::search

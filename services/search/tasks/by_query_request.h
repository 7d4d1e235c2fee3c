// A request to _reindex, _update_by_query or _delete_by_query. The functions throw 400.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "services/search/core/call.h"
#include "services/search/document_write.h"

namespace sandstore::search {

struct ByQueryRequest {
    enum class Kind : uint8_t { kReindex, kUpdate, kDelete };

    // Reads the parameters of `call`, and `body`, which may be null. It may run on a worker.
    static ByQueryRequest parse(Kind kind, const Call& call, Json body);

    Kind kind = Kind::kReindex;
    std::string source;              // An index expression.
    Json search = Json::object();    // The body of the scroll.
    Call::Values search_parameters;  // They choose its shards.
    Json script;                     // Null: none.
    int64_t batch_size = 1000;
    int64_t scroll_ms = 300'000;
    int64_t max_docs = INT64_MAX;
    int64_t slices = 1;  // They only divide the counts of the result. 0: "auto".
    bool proceeds_on_conflicts = false;
    bool refreshes = false;
    double requests_per_second = -1;  // -1: no limit.

    // Of kReindex.
    std::string destination;
    DocumentWrite prototype;             // Has op_type, version_type and require_alias.
    std::optional<std::string> routing;  // For all documents. Nothing: each keeps its own.
};

double requests_per_second_of(const Call& call);  // -1: no limit.

}  // namespace sandstore::search

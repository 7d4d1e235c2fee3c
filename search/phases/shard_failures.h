// How the failures of shards appear in responses.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "search/base/error.h"
#include "search/phases/search_id.h"

namespace sandstore::search {

struct ShardFailure {
    ShardAddress address;
    Error error;
};

// A response's `_shards`. Equal failures of one index are listed once.
Json render_shard_counts(size_t total, const std::vector<ShardFailure>& failures);

// The search_phase_execution_exception for failures, of which there is at least one. It has their status; if they
// differ, one that tells the client to retry wins.
Error search_phase_error(std::string_view phase, std::string_view reason, const std::vector<ShardFailure>& failures);
// The same for a failure while the shards' results are merged.
Error reduce_phase_error(const Error& cause);

}  // namespace sandstore::search

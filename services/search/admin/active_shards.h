// The parameter wait_for_active_shards of requests that create or open indices.
#pragma once

#include <cstdint>
#include <string_view>

#include "services/search/admin/support.h"

namespace sandstore::search::admin {

struct ActiveShardsWait {
    ActiveShardsWait(const Call& call, std::string_view otherwise);  // Throws 400.

    int64_t timeout_ms;
    uint64_t copies = 0;  // Of each shard; at most all of them.
};

// Returns false if the time runs out. The change has been made by then, so no failure here fails the request.
Task<bool> await_active_shards(Call& call, Indices indices, ActiveShardsWait wait);

}  // namespace sandstore::search::admin

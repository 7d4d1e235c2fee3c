// Merges the sorted hits of several shards, on the coordinating node.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "search/phases/phase_messages.h"

namespace sandstore::search {

struct MergedHit {
    size_t shard = 0;  // A position in the list of replies.
    size_t rank = 0;   // Among that shard's hits.
    ScrollPosition position;
    std::string_view group;  // With `collapse`, which leaves only the first hit of each.
};

// Returns up to `size` hits after the first `from`. Ties go to the earlier reply. Null replies are left out. Throws 400
// if the shards' sort values cannot be compared.
std::vector<MergedHit> merge_hits(std::span<const QueryReply* const> replies, size_t from, size_t size);

// A response's `hits` with an empty list of hits. `count_limit` is as SearchRequest::track_total_hits; the total is
// left out if nothing was counted.
Json summarize_hits(std::span<const QueryReply* const> replies, int64_t count_limit, bool has_plain_total);

}  // namespace sandstore::search

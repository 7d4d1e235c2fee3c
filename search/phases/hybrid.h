// The hybrid query. Each shard returns the best documents of each of its parts, with one score for each part. The
// coordinating node fuses the scores (score_fusion.h). Totals and aggregations cover the matches of all parts.
#pragma once

#include "search/phases/hit_merger.h"
#include "search/phases/query_phase.h"

namespace sandstore::search {

// If the request's query is a hybrid one, moves its parts to `hybrid`, and leaves their disjunction. Throws 400.
void extract_hybrid_query(SearchRequest* request);
// Throws 400 for what a hybrid query cannot be combined with.
void validate_hybrid_search(const SearchRequest& request, bool is_scroll);

// As run_query_phase(). The hits are in document order, and their values are the scores of the parts.
QueryResult run_hybrid_phase(const ShardSearch& search, const ShardReader& reader, const QueryOptions& options,
                             const ShardContext& context);

// As merge_hits(), with the fused scores in the positions. Sets `*max_score`, to kNoScore if nothing matches.
std::vector<MergedHit> merge_hybrid_hits(const SearchRequest& request, std::span<const QueryReply* const> replies,
                                         float* max_score);
// Replaces `_score` in the rendered hit that `out` has from `start` on.
void set_rendered_score(float score, size_t start, std::string* out);

}  // namespace sandstore::search

// Field collapsing: a search returns only the first hit of each group of documents with the same value in a field.
//
// Each shard selects its first groups, and the coordinating node drops the repeated ones. For `inner_hits` it then asks
// every shard, in one more round, for its first hits in each group of the page. A group is named by the JSON text of
// its value, which is "null" for the documents without one. Every function throws Error.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "search/phases/phase_messages.h"
#include "search/phases/shard_search.h"
#include "search/phases/shard_searcher.h"
#include "search/phases/sort_keys.h"

namespace sandstore::search {

// The `collapse` of a search body.
SearchRequest::Collapse parse_collapse(const Json& json);
// The field that `search` collapses on. Throws 400 if it is unmapped or of an unsuitable type.
const Field& collapse_field(const ShardSearch& search);

// Selects the first hit of each of a shard's first `from` + `size` groups. Not thread-safe. The arguments must
// outlive it.
class GroupCollector {
 public:
    GroupCollector(const ShardSearch& search, const ShardReader& reader, Budget* budget);
    ~GroupCollector() { budget_->release(reserved_bytes_); }

    // The documents of one segment come together and in order. `scores` may be null if the sort needs none.
    void offer(size_t segment, std::span<const DocId> docs, const float* scores);
    std::vector<Hit> finish();

 private:
    struct Candidate {
        std::vector<int64_t> keys;  // Of the sort, and then the document, which breaks ties.
        float score = 0;
        int64_t group = 0;  // Its value in the column.
    };
    struct GroupHit {
        Hit hit;
        std::string group;
    };

    void consider(int64_t first_key, DocId doc, float score);
    std::vector<Candidate> take_best();
    void end_segment();

    const Field& field_;
    const ShardReader& reader_;
    Budget* budget_;
    size_t size_;
    uint64_t reserved_bytes_ = 0;
    SortKeys keys_;
    size_t segment_ = SIZE_MAX;
    NumericColumn column_;
    std::unordered_map<int64_t, Candidate> best_;  // Of each group in the segment.
    Candidate without_value_;
    int64_t limit_ = INT64_MAX;  // No document of the segment with a higher first key can be selected.
    std::vector<int64_t> scratch_;
    std::vector<GroupHit> hits_;  // Of the segments that have ended, in order.
};

// QueryReply::groups for these hits.
std::string encode_groups(const ShardSearch& search, const ShardReader& reader, std::span<const Hit> hits);

// collapse_inner_hits.cc

// Answers a kExpand: a QueryReply with fetched hits, as a string, for each inner_hits and then for each group.
std::string search_groups(const PhaseRequest& request, const ShardReader& reader, const ShardContext& context);
// Merges the shards' answers to a kExpand. Returns the JSON of `inner_hits` for each of the `group_count` groups.
std::vector<std::string> merge_inner_hits(const SearchRequest::Collapse& collapse, size_t group_count,
                                          std::span<const std::string_view> answers, bool has_plain_total);

}  // namespace sandstore::search

// OpenSearch's aggregations. The coordinating node and every shard parse the same Json. Each shard collects its matches
// into a partial result, and the coordinating node reduces those to the response. Every function throws Error.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "search/aggregations/top_hits.h"
#include "search/base/budget.h"
#include "search/base/json.h"

namespace sandstore::search {

class ShardReader;
struct AggregationSpec;
struct QueryContext;

inline constexpr size_t kBucketsMaxDefault = 65535;  // search.max_buckets

struct ReduceOptions {
    Budget* budget = nullptr;           // Required.
    TopHitsMerger* top_hits = nullptr;  // Required if the request has a top_hits aggregation.
    bool has_typed_keys = false;
    size_t buckets_max = kBucketsMaxDefault;
};

// A parsed request. Immutable, and cheap to copy.
class Aggregations {
 public:
    // `json` is the value of "aggs" or "aggregations". Throws the errors that need no mapping, all with status 400.
    explicit Aggregations(const Json& json);

    bool empty() const;  // "aggs": {}. The response then has no "aggregations".
    // Whether the work of reduce() is proportional to the size of its input. Filling a histogram's gaps is not.
    bool is_reduced_quickly() const;
    // The body of each top_hits aggregation, which the caller must validate. They live as long as this object.
    std::vector<const Json*> top_hits_bodies() const;

    // Returns the response's "aggregations" from the results of AggregationCollector::finish(), in the order of the
    // shards. Throws too_many_buckets_exception (503), and 400 if a field's types differ too much between indices.
    // OpenSearch wraps both in a search_phase_execution_exception. The members of the result are raw JSON.
    Json reduce(const std::vector<std::string_view>& partial_results, const ReduceOptions& options) const;

 private:
    friend class AggregationCollector;

    std::shared_ptr<const AggregationSpec> root_;
};

// Everything that it points to must outlive the AggregationCollector.
struct AggregationContext {
    const ShardReader* reader = nullptr;
    const QueryContext* query = nullptr;  // Also gives the mapping, the Budget, the index's name and the time.
    TopHitsSource* top_hits = nullptr;    // Required if the request has a top_hits aggregation.
    const Json* alias_filter = nullptr;   // A query that also limits the `global` aggregation. Null: none.
    bool is_only_shard = false;           // The whole search has one shard, so its top terms are final.
    size_t buckets_max = kBucketsMaxDefault;
};

// Runs the aggregations on one shard. For one thread.
class AggregationCollector {
 public:
    // Throws 400 if an aggregation does not fit the mapping.
    AggregationCollector(const Aggregations& aggregations, const AggregationContext& context);
    ~AggregationCollector();
    AggregationCollector(const AggregationCollector&) = delete;
    AggregationCollector& operator=(const AggregationCollector&) = delete;

    bool needs_scores() const;

    // Takes the query's matches (before any post_filter), in increasing order of segment and document, in batches of
    // any size. `segment` is a position in the reader's list. `scores` may be null unless needs_scores().
    void collect(size_t segment, std::span<const uint32_t> documents, const float* scores);
    // Instead of collect(), and faster, if every live document of the segment matches. Each has the score 1.
    void collect_all(size_t segment);

    // Returns the partial result. Call it once, also if nothing matched.
    std::string finish();

 private:
    struct State;

    std::unique_ptr<State> state_;
};

}  // namespace sandstore::search

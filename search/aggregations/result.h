// The results of aggregations on the coordinating node: reduced over the shards, and then changed by pipelines.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "search/aggregations/aggregations.h"
#include "search/aggregations/binding.h"
#include "search/aggregations/stats.h"

namespace sandstore::search::aggs {

// A shard's partial result has this version, the Binding of each aggregation with a field in the order of their ids,
// and the result of each top-level aggregation as a string (aggregator.h).
inline constexpr uint64_t kPartialResultVersion = 1;

struct Bucket;

struct Result {
    const Spec* spec = nullptr;  // Null for a pipeline that has no value in this bucket.
    std::vector<Bucket> buckets;
    int64_t error = 0;  // Of terms.
    int64_t other_count = 0;
    Stats stats;  // Also of sibling pipelines.
    // One for each percentile, or a cardinality, or a parent pipeline's value followed by its normalized value.
    std::vector<double> values;
    // JSON: the hits of top_hits, the keys of min_bucket and max_bucket, the after_key of composite, or a geo metric.
    // For auto_date_histogram, its interval.
    std::string json;
};

struct Bucket {
    Key key;                // For ranges and filters, `text` is the name and `number` the position in the request.
    std::vector<Key> keys;  // Instead, for composite and multi_terms.
    int64_t count = 0;
    int64_t error = 0;
    std::vector<Result> children;  // One for each of the aggregation's children.
};

// What the steps on the coordinating node share.
struct Reduction {
    // The format of the aggregation's keys and values.
    const ValueFormat& format_of(const Spec& spec) const { return bindings[spec.id].format; }

    ReduceOptions options;
    std::vector<Binding> bindings;  // By Spec::id, combined over the shards.
    size_t bucket_count = 0;
};

// Returns the results of `parent`'s children in one of its buckets. Each part has one shard's encoded children.
std::vector<Result> reduce_children(const Spec& parent, const std::vector<std::string_view>& parts,
                                    Reduction* reduction);

// Whether a metric or a pipeline has a value of this name, and that value. A single value may be left unnamed.
bool has_value(const Spec& spec, std::string_view name);
double value_of(const Result& result, std::string_view name);

// `siblings` are the results of `parent`'s children before `pipeline`.
Result run_sibling_pipeline(const Spec& pipeline, const Spec& parent, const std::vector<Result>& siblings,
                            const Reduction& reduction);
// The value at `path` in a bucket of `parent`. A gap is 0 or NaN. Empty if a pipeline on the path has no value there.
std::optional<double> read_path(const Spec& pipeline, const Spec& parent, const Bucket& bucket, const Path& path,
                                const Reduction& reduction);
// Runs the child at `position`, which is a pipeline that works on the buckets of its parent.
void run_parent_pipeline(size_t position, Result* parent, const Reduction& reduction);

// Returns the response's "aggregations".
Json render_results(const std::vector<Result>& results, const Reduction& reduction);
std::string render_composite_key(const Spec& composite, const Bucket& bucket, const Reduction& reduction);
std::string key_as_string(const Spec& spec, const Bucket& bucket, const Reduction& reduction);

[[noreturn]] void too_many_buckets(size_t buckets_max, size_t count);

}  // namespace sandstore::search::aggs

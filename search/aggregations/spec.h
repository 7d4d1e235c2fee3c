// A parsed and validated aggregation request, which depends on no mapping. Private to this folder.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/json.h"
#include "search/mapping/geo.h"
#include "search/script/moving_functions.h"
#include "search/time/rounding.h"

namespace sandstore::search {

class Script;

namespace aggs {

// The order matters: see the predicates of AggregationSpec.
enum class Type : uint8_t {
    kRoot,
    kFilter,
    kMissing,
    kNested,
    kReverseNested,
    kGlobal,
    kTerms,
    kMultiTerms,
    kHistogram,
    kDateHistogram,
    kAutoDateHistogram,
    kRange,
    kDateRange,
    kGeoDistance,
    kGeohashGrid,
    kGeotileGrid,
    kFilters,
    kComposite,
    kMin,
    kMax,
    kSum,
    kAvg,
    kValueCount,
    kStats,
    kExtendedStats,
    kCardinality,
    kPercentiles,
    kPercentileRanks,
    kGeoBounds,
    kGeoCentroid,
    kTopHits,
    kDerivative,
    kCumulativeSum,
    kBucketSort,
    kBucketScript,
    kBucketSelector,
    kMovingFn,
    kMovingAvg,
    kMinBucket,
    kMaxBucket,
    kSumBucket,
    kAvgBucket,
    kStatsBucket,
};

struct TypeInfo {
    std::string_view name;
    std::string_view typed_name;  // For typed_keys. That of terms depends on the field.
    std::string_view options;     // Each between spaces. " field " implies the other options of a value source.
};
const TypeInfo& info_of(Type type);

// A buckets_path such as "sales>stats.max" or "kinds['hat']>_count", split into names and keys.
struct Path {
    std::string text;
    std::vector<std::string> steps;
};

struct SortCriterion {
    enum class By : uint8_t { kCount, kKey, kPath };

    By by = By::kKey;
    bool is_descending = false;
    Path path;
    // For `order`: the position of the child at each level of the path, and the name of the last one's value.
    std::vector<size_t> children;
    std::string value_name;
};

struct RangeSpec {
    std::optional<std::string> key;
    Json from;
    Json to;
};

struct GeoSpec {
    std::optional<GeoPoint> origin;
    double unit_meters = 1;
    DistanceFunction distance = arc_distance_meters;
    int32_t precision = -1;
    GeoBox bounds;
    bool wraps_longitude = true;
};

// `include` or `exclude`.
struct TermFilterSpec {
    std::optional<std::string> pattern;
    std::optional<std::vector<std::string>> values;
};

}  // namespace aggs

// One aggregation, or one source of a composite. Each member is the parameter of the same name unless it is explained.
struct AggregationSpec {
    using Type = aggs::Type;

    bool is_single_bucket() const { return type <= Type::kGlobal; }
    bool is_multi_bucket() const { return type >= Type::kTerms && type <= Type::kComposite; }
    bool is_terms() const { return type == Type::kTerms || type == Type::kMultiTerms; }
    bool is_histogram() const { return type == Type::kHistogram || type == Type::kDateHistogram; }
    bool is_range() const { return type >= Type::kRange && type <= Type::kGeoDistance; }
    bool is_nested() const { return type == Type::kNested || type == Type::kReverseNested; }
    bool is_grid() const { return type == Type::kGeohashGrid || type == Type::kGeotileGrid; }
    bool is_geo_metric() const { return type == Type::kGeoBounds || type == Type::kGeoCentroid; }
    bool is_geo() const { return type == Type::kGeoDistance || is_grid() || is_geo_metric(); }
    bool is_stats() const { return type >= Type::kMin && type <= Type::kExtendedStats; }
    bool is_percentiles() const { return type == Type::kPercentiles || type == Type::kPercentileRanks; }
    bool is_pipeline() const { return type >= Type::kDerivative; }
    bool is_sibling_pipeline() const { return type >= Type::kMinBucket; }
    bool is_script_pipeline() const { return type >= Type::kBucketScript && type <= Type::kMovingAvg; }
    bool has_named_paths() const { return type == Type::kBucketScript || type == Type::kBucketSelector; }
    bool has_field() const { return !field.empty() || (script != nullptr && !is_pipeline()); }  // Or a script's values.
    std::optional<size_t> find_child(std::string_view child_name) const;

    Type type = Type::kRoot;
    std::string name;
    size_t id = 0;  // Unique in the request, counting from 0. The root has the highest.
    Json meta;
    // Pipelines come last, each after those that it reads.
    std::vector<AggregationSpec> children;

    std::string field;
    std::shared_ptr<const Script> script;
    Json missing;
    std::string format;
    std::string value_type;
    TimeZone time_zone;
    bool keyed = false;

    std::optional<int64_t> size;  // Also `buckets`.
    int64_t shard_size = -1;
    int64_t min_doc_count = 0;
    int64_t shard_min_doc_count = 0;
    bool show_term_doc_count_error = false;
    bool is_breadth_first = false;
    std::vector<aggs::SortCriterion> order;  // Also `sort`. For terms and histograms, the last one is by key.
    aggs::TermFilterSpec include;
    aggs::TermFilterSpec exclude;
    int64_t partition = 0;
    int64_t num_partitions = 0;  // 0: no partitions.

    double interval = 0;
    double offset = 0;
    std::optional<CalendarUnit> calendar_interval;  // Also `minimum_interval`.
    std::optional<int64_t> fixed_interval_ms;
    int64_t offset_ms = 0;
    DateRounding rounding;  // From the three above and the time zone.
    aggs::RangeSpec extended_bounds;
    aggs::RangeSpec hard_bounds;
    std::vector<aggs::RangeSpec> ranges;

    std::vector<Json::Member> filters;  // In the order of the response. `filter` has one.
    std::optional<bool> other_bucket;
    std::optional<std::string> other_bucket_key;

    std::vector<AggregationSpec> sources;  // Also the `terms` of multi_terms.
    Json after;
    bool is_descending = false;  // A source's `order`.
    bool missing_bucket = false;
    std::optional<bool> is_missing_last;  // `missing_order`

    double sigma = 2;
    int64_t precision_threshold = 3000;
    double compression = 100;
    std::vector<double> percents;  // Also `values`. Sorted.
    Json top_hits;
    std::string nested_path;  // `path`
    aggs::GeoSpec geo;        // With it, `missing` is a column value.

    aggs::Path buckets_path;
    bool inserts_zeros = false;  // `gap_policy`
    int64_t unit_ms = 0;
    int64_t from = 0;
    std::vector<std::pair<std::string, aggs::Path>> named_paths;  // `buckets_path`, by the script's parameter.
    int64_t window = 5;
    int64_t shift = 0;
    int64_t predict = 0;
    MovingModel moving_model;
};

namespace aggs {

using Spec = AggregationSpec;

// Returns the root, whose children are the top-level aggregations.
Spec parse_request(const Json& json);
// Sets `spec` from one of its parameters. Throws if the value is invalid.
void read_option(const std::string& key, const Json& value, Spec* spec);
Path parse_path(const std::string& text);
// Checks and completes what depends on several parameters, and then on several aggregations.
void complete_options(Spec* spec);
void link_children(Spec* parent);

// OpenSearch reports this mistake in a request with status 500.
[[noreturn]] void execution_error(std::string reason);

}  // namespace aggs
}  // namespace sandstore::search

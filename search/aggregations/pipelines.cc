// Pipeline aggregations, and the paths by which they read the results of others.
#include <algorithm>
#include <span>

#include "search/aggregations/result.h"
#include "search/aggregations/script_pipelines.h"
#include "search/aggregations/tables.h"
#include "search/base/error.h"

namespace sandstore::search::aggs {
namespace {

using Steps = std::span<const std::string>;

size_t percent_position(const Spec& spec, std::string_view name) {
    return std::find(spec.percents.begin(), spec.percents.end(), parse_double(name).value_or(NAN)) -
           spec.percents.begin();
}

// Follows the paths of one pipeline.
class PathReader {
 public:
    PathReader(const Spec& pipeline, const Reduction& reduction) : pipeline_(pipeline), reduction_(reduction) {}

    // Applies the gap policy: a gap is 0 or NaN. Empty if a pipeline on the path has no value in the bucket.
    std::optional<double> read(const Spec& parent, const Bucket& bucket, Steps steps) const {
        reduction_.options.budget->work(parent.children.size() + 1);
        const std::optional<double> value = in_bucket(parent, bucket, steps);
        const double gap = pipeline_.inserts_zeros || pipeline_.type == Type::kCumulativeSum ? 0 : NAN;
        if (!value) return std::nullopt;
        const bool is_count = steps.size() == 1 && steps[0] == "_count";
        return !std::isfinite(*value) || (bucket.count == 0 && !is_count) ? gap : *value;
    }

    const Result& child(const Spec& parent, const std::vector<Result>& children, const std::string& name) const {
        const std::optional<size_t> position = parent.find_child(name);
        if (!position) illegal_argument("Cannot find an aggregation named [", name, "] in [", parent.name, "]");
        return children[*position];
    }

 private:
    [[noreturn]] static void not_a_number(std::string_view why) {
        execution_error(str_cat(
            "buckets_path must reference either a number value or a single value numeric metric aggregation, but ",
            why));
    }

    std::optional<double> in_bucket(const Spec& parent, const Bucket& bucket, Steps steps) const {
        if (steps.empty()) not_a_number(str_cat("[", parent.name, "] is a bucket aggregation"));
        if (steps.size() == 1 && steps[0] == "_count") return static_cast<double>(bucket.count);
        if (steps.size() == 1 && steps[0] == "_key") {
            if (bucket.key.kind == ValueKind::kLong || bucket.key.kind == ValueKind::kDouble)
                return bucket.key.as_double();
            not_a_number(str_cat("the keys of [", parent.name, "] are not numbers"));
        }
        const Result& result = child(parent, bucket.children, steps[0]);
        if (result.spec == nullptr) return std::nullopt;
        const Spec& spec = *result.spec;
        steps = steps.subspan(1);
        if (spec.is_single_bucket()) return in_bucket(spec, result.buckets[0], steps);
        if (spec.is_multi_bucket()) return in_buckets(result, steps);
        const std::string_view name = steps.empty() ? std::string_view() : steps[0];
        if (steps.size() <= 1 && has_value(spec, name)) return value_of(result, name);
        if (steps.empty())
            not_a_number(str_cat("[", spec.name, "] contains multiple values. Please specify which to use."));
        illegal_argument("path not supported for [", spec.name, "]: [", name, "]");
    }

    std::optional<double> in_buckets(const Result& result, Steps steps) const {
        const Spec& spec = *result.spec;
        if (steps.size() == 1 && steps[0] == "_bucket_count") return static_cast<double>(result.buckets.size());
        if (steps.empty() || steps[0].size() < 2 || steps[0].front() != '\'' || steps[0].back() != '\'') {
            not_a_number(str_cat("[", spec.name, "] has several buckets"));
        }
        reduction_.options.budget->work(result.buckets.size());
        const std::string key = steps[0].substr(1, steps[0].size() - 2);
        for (const Bucket& bucket : result.buckets) {
            if (key_as_string(spec, bucket, reduction_) == key) return in_bucket(spec, bucket, steps.subspan(1));
        }
        return std::nullopt;
    }

    const Spec& pipeline_;
    const Reduction& reduction_;
};

void run_bucket_sort(const Spec& pipeline, Result* parent, const Reduction& reduction) {
    const PathReader reader(pipeline, reduction);
    std::vector<Bucket>& buckets = parent->buckets;
    const size_t width = pipeline.order.size();
    std::vector<double> metrics(buckets.size() * width);
    std::vector<size_t> positions;
    for (size_t position = 0; position < buckets.size(); ++position) {
        bool is_gap = width > 0;
        for (size_t at = 0; at < width; ++at) {
            double& metric = metrics[position * width + at];
            if (pipeline.order[at].by != SortCriterion::By::kKey) {
                metric = reader.read(*parent->spec, buckets[position], pipeline.order[at].path.steps).value_or(NAN);
            }
            is_gap = is_gap && std::isnan(metric);
        }
        if (!is_gap) positions.push_back(position);
    }
    std::stable_sort(positions.begin(), positions.end(), [&](size_t a, size_t b) {
        for (size_t at = 0; at < width; ++at) {
            const SortCriterion& criterion = pipeline.order[at];
            int order = compare_metrics(metrics[a * width + at], metrics[b * width + at], criterion.is_descending);
            if (criterion.by == SortCriterion::By::kKey) {
                order = compare_keys(buckets[a].key, buckets[b].key) +
                        compare_composite_keys(*parent->spec, buckets[a].keys, buckets[b].keys);
                if (criterion.is_descending) order = -order;
            }
            if (order != 0) return order < 0;
        }
        return false;
    });
    const size_t end = std::min<size_t>(positions.size(), pipeline.from + pipeline.size.value_or(INT32_MAX));
    std::vector<Bucket> kept;
    for (size_t at = pipeline.from; at < end; ++at) kept.push_back(std::move(buckets[positions[at]]));
    buckets = std::move(kept);
}

}  // namespace

bool has_value(const Spec& spec, std::string_view name) {
    if (spec.is_stats() || spec.is_sibling_pipeline()) return !stat_name(spec, name).empty();
    if (spec.is_percentiles()) return percent_position(spec, name) < spec.percents.size();
    if (spec.type == Type::kDerivative && name == "normalized_value") return true;
    return spec.type != Type::kTopHits && !spec.is_geo_metric() && (name.empty() || name == "value");
}

double value_of(const Result& result, std::string_view name) {
    const Spec& spec = *result.spec;
    if (spec.is_stats() || spec.is_sibling_pipeline()) {
        return result.stats.value(stat_name(spec, name), spec.sigma).value_or(NAN);
    }
    if (spec.is_percentiles()) return result.values[percent_position(spec, name)];
    return name == "normalized_value" ? result.values.back() : result.values.front();
}

Result run_sibling_pipeline(const Spec& pipeline, const Spec& parent, const std::vector<Result>& siblings,
                            const Reduction& reduction) {
    const PathReader reader(pipeline, reduction);
    Steps steps = pipeline.buckets_path.steps;
    const Result* target = &reader.child(parent, siblings, steps[0]);
    for (steps = steps.subspan(1); target->spec != nullptr && target->spec->is_single_bucket() && !steps.empty();
         steps = steps.subspan(1)) {
        target = &reader.child(*target->spec, target->buckets[0].children, steps[0]);
    }
    if (target->spec == nullptr || !target->spec->is_multi_bucket()) {
        execution_error(str_cat("buckets_path of [", pipeline.name, "] must lead to a multi-bucket aggregation"));
    }
    Result result;
    result.spec = &pipeline;
    std::vector<double> values;
    for (const Bucket& bucket : target->buckets) {
        values.push_back(reader.read(*target->spec, bucket, steps).value_or(NAN));
        if (std::isnan(values.back())) continue;
        result.stats.add(values.back());
        result.stats.sum.lost = 0;  // OpenSearch adds these without compensation.
    }
    if (pipeline.type != Type::kMinBucket && pipeline.type != Type::kMaxBucket) return result;
    const double extreme = value_of(result, "");
    Json keys = Json::array();
    for (size_t at = 0; at < values.size(); ++at) {
        if (values[at] != extreme) continue;
        const Json& key = keys.push(key_as_string(*target->spec, target->buckets[at], reduction));
        reduction.options.budget->reserve(key.text().size() + 3, kMemoryPurpose);  // With quotes and a comma.
    }
    result.json = keys.dump();

    return result;
}

std::optional<double> read_path(const Spec& pipeline, const Spec& parent, const Bucket& bucket, const Path& path,
                                const Reduction& reduction) {
    return PathReader(pipeline, reduction).read(parent, bucket, path.steps);
}

void run_parent_pipeline(size_t position, Result* parent, const Reduction& reduction) {
    const Spec& pipeline = parent->spec->children[position];
    if (pipeline.type == Type::kBucketSort) return run_bucket_sort(pipeline, parent, reduction);
    if (pipeline.is_script_pipeline()) return run_script_pipeline(position, parent, reduction);
    const PathReader reader(pipeline, reduction);
    double sum = 0;
    std::optional<double> previous;
    double previous_key = 0;
    for (Bucket& bucket : parent->buckets) {
        const std::optional<double> value = reader.read(*parent->spec, bucket, pipeline.buckets_path.steps);
        Result& result = bucket.children[position];
        if (pipeline.type == Type::kCumulativeSum) {
            result.values = {sum += value.value_or(0)};
        } else if (value && previous) {
            result.values = {*value - *previous};
            if (pipeline.unit_ms > 0) {
                const double units = (bucket.key.as_double() - previous_key) / static_cast<double>(pipeline.unit_ms);
                result.values.push_back(result.values[0] / units);
            }
        }
        if (!result.values.empty()) result.spec = &pipeline;
        previous = value;
        previous_key = bucket.key.as_double();
    }
}

}  // namespace sandstore::search::aggs

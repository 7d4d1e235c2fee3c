// The rules that span several parameters or several aggregations.
#include <algorithm>

#include "search/aggregations/geo.h"
#include "search/aggregations/result.h"
#include "search/aggregations/spec.h"
#include "search/aggregations/value_format.h"
#include "search/base/error.h"

namespace sandstore::search::aggs {
namespace {

template <typename... Pieces>
[[noreturn]] void validation_failed(const Pieces&... reason) {
    fail(400, "action_request_validation_exception", "Validation Failed: 1: ", reason..., ";");
}

void complete_order(Spec* spec) {
    const auto by_key = std::find_if(spec->order.begin(), spec->order.end(),
                                     [](const SortCriterion& at) { return at.by == SortCriterion::By::kKey; });
    if (by_key != spec->order.end()) {
        spec->order.erase(by_key + 1, spec->order.end());
        return;
    }
    if (spec->order.empty() && spec->is_terms()) {
        SortCriterion& by_count = spec->order.emplace_back();
        by_count.by = SortCriterion::By::kCount;
        by_count.is_descending = true;
    }
    spec->order.emplace_back();
}

void complete_terms(Spec* spec) {
    const int64_t size = spec->size.emplace(spec->size.value_or(10));
    if (spec->shard_size < 0 && spec->order.size() > 1) spec->shard_size = size + size / 2 + 10;
    spec->shard_size = std::max(spec->shard_size, size);
    spec->shard_min_doc_count = std::min(spec->shard_min_doc_count, spec->min_doc_count);
    if (spec->type == Type::kMultiTerms && spec->sources.size() < 2) {
        fail(400, "x_content_parse_exception", "multi term aggregation must has at least 2 terms. Found [",
             spec->sources.size(), "]");
    }
    if (spec->type == Type::kMultiTerms && spec->min_doc_count == 0)
        unsupported("a [min_doc_count] of 0 in [multi_terms]");
    if (spec->num_partitions > 0 && (spec->exclude.pattern || spec->exclude.values)) {
        illegal_argument("Cannot specify any excludes when using a partition-based include");
    }
}

void complete_date_histogram(Spec* spec) {
    if (spec->calendar_interval) {
        spec->rounding = DateRounding(*spec->calendar_interval, spec->time_zone, spec->offset_ms);
        return;
    }
    if (!spec->fixed_interval_ms) illegal_argument("Invalid interval specified, must be non-null and non-empty");
    if (*spec->fixed_interval_ms <= 0) illegal_argument("Zero or negative time interval not supported");
    spec->rounding = DateRounding(*spec->fixed_interval_ms, spec->time_zone, spec->offset_ms);
}

void complete_composite(Spec* spec) {
    if (spec->sources.empty()) illegal_argument("Required [sources]");
    spec->size = spec->size.value_or(10);
    if (spec->after.is_null()) return;
    if (spec->after.members().size() != spec->sources.size()) {
        illegal_argument("[after] has ", spec->after.members().size(), " value(s) but [sources] has ",
                         spec->sources.size());
    }
    for (const Spec& source : spec->sources) {
        const Json* value = spec->after.find(source.name);
        if (value == nullptr) illegal_argument("Missing value for [after.", source.name, "]");
        if (value->is_scalar() || (value->is_null() && source.missing_bucket)) continue;
        illegal_argument("Invalid value for [after.", source.name, "], expected comparable, got [", value->dump(), "]");
    }
}

void link_order_path(const Spec& parent, SortCriterion* criterion) {
    const auto invalid = [&](std::string_view reason) {
        execution_error(str_cat("Invalid aggregation order path [", criterion->path.text, "]. ", reason));
    };
    const std::vector<std::string>& steps = criterion->path.steps;
    const Spec* at = &parent;
    for (size_t step = 0; step < steps.size(); ++step) {
        const std::optional<size_t> child = at->find_child(steps[step]);
        if (child && !at->children[*child].is_pipeline() && (step == 0 || at->is_single_bucket())) {
            criterion->children.push_back(*child);
            at = &at->children[*child];
        } else if (step > 0 && step + 1 == steps.size() && (!at->is_single_bucket() || steps[step] == "doc_count")) {
            criterion->value_name = steps[step];
        } else {
            invalid(str_cat("The provided aggregation [", steps[step],
                            "] either does not exist, or is a pipeline aggregation and cannot be used to sort the "
                            "buckets."));
        }
    }
    if (at->is_multi_bucket() || at->type == Type::kTopHits) {
        invalid(
            "Buckets can only be sorted on a sub-aggregator path that is built out of zero or more single-bucket "
            "aggregations within the path and a final single-bucket or a metrics aggregation at the path end.");
    }
    if (at->is_single_bucket() || has_value(*at, criterion->value_name)) return;
    if (criterion->value_name.empty()) {
        invalid("When ordering on a multi-value metrics aggregation a metric name must be specified.");
    }
    invalid(str_cat("Unknown metric name [", criterion->value_name, "] on aggregation [", at->name, "]"));
}

void check_pipeline_parent(const Spec& parent, const Spec& pipeline) {
    const std::string title = str_cat(info_of(pipeline.type).name, " aggregation [", pipeline.name, "]");
    if (pipeline.type == Type::kBucketSort || pipeline.has_named_paths()) {
        if (parent.type == Type::kRoot) validation_failed(title, " must be declared inside of another aggregation");
        if (!parent.is_multi_bucket()) validation_failed(title, " must have a multi-bucket aggregation as parent");
    } else if (!pipeline.is_sibling_pipeline()) {
        if (!parent.is_histogram() && parent.type != Type::kAutoDateHistogram) {
            validation_failed(title, " must have a histogram, date_histogram or auto_date_histogram as parent",
                              parent.type == Type::kRoot ? " but doesn't have a parent" : "");
        }
        if (parent.min_doc_count != 0)
            validation_failed("parent histogram of ", title, " must have min_doc_count of 0");
    }
}

// Appends the pipeline at `index` to `sorted`, after the pipelines that it reads. `states`: 1 visiting, 2 done.
void sort_pipeline(const Spec& parent, size_t index, int depth, std::vector<int>* states, std::vector<size_t>* sorted) {
    constexpr int kPipelineChainMax = 100;
    const Spec& pipeline = parent.children[index];
    if ((*states)[index] == 2) return;
    if ((*states)[index] == 1) {
        validation_failed("Cyclical dependency found with pipeline aggregator [", pipeline.name, "]");
    }
    if (depth > kPipelineChainMax) validation_failed("more than ", kPipelineChainMax, " pipelines read each other");
    (*states)[index] = 1;
    std::vector<const Path*> paths;
    if (!pipeline.buckets_path.steps.empty()) paths.push_back(&pipeline.buckets_path);
    for (const auto& named : pipeline.named_paths) paths.push_back(&named.second);
    for (const SortCriterion& criterion : pipeline.order) paths.push_back(&criterion.path);
    for (const Path* path : paths) {
        if (!pipeline.is_sibling_pipeline() && (path->text == "_count" || path->text == "_key")) continue;
        const std::optional<size_t> target = parent.find_child(path->steps[0]);
        if (!target) validation_failed("No aggregation found for path [", path->text, "]");
        if (pipeline.is_sibling_pipeline() && parent.children[*target].type > Type::kComposite) {
            validation_failed(
                "The first aggregation in buckets_path must be a multi-bucket aggregation for aggregation [",
                pipeline.name, "]");
        }
        sort_pipeline(parent, *target, depth + 1, states, sorted);
    }
    (*states)[index] = 2;
    sorted->push_back(index);
}

}  // namespace

void complete_options(Spec* spec) {
    if (info_of(spec->type).options.starts_with(" field ") && !spec->has_field()) {
        illegal_argument("Required one of fields [field, script], but none were specified. ");
    }
    if (spec->is_terms() || spec->is_histogram()) complete_order(spec);
    if (spec->is_terms()) complete_terms(spec);
    if (spec->type == Type::kAutoDateHistogram) spec->size = spec->size.value_or(10);
    if (spec->type == Type::kDateHistogram) complete_date_histogram(spec);
    if (spec->is_geo()) complete_geo_options(spec);
    if (spec->type == Type::kNested && spec->nested_path.empty()) {
        parsing_error("Missing [path] field for nested aggregation [", spec->name, "]");
    }
    if (spec->type == Type::kComposite) complete_composite(spec);
    if (spec->type == Type::kHistogram && spec->interval == 0) illegal_argument("interval must be positive, got: 0.0");
    if (spec->is_range() && spec->ranges.empty()) {
        illegal_argument("No [ranges] specified for the [", spec->name, "] aggregation");
    }
    if (spec->type == Type::kFilters) {
        if (spec->filters.empty()) illegal_argument("[filters] cannot be empty.");
        spec->other_bucket = spec->other_bucket.value_or(spec->other_bucket_key.has_value());
    }
    if (spec->is_percentiles() && spec->percents.empty()) {
        if (spec->type == Type::kPercentileRanks) fail(400, "x_content_parse_exception", "Required [values]");
        spec->percents = {1, 5, 25, 50, 75, 95, 99};
    }
    if (spec->type == Type::kBucketSort) {
        if (!spec->order.empty() || spec->size || spec->from != 0) return;
        validation_failed("[", spec->name,
                          "] is configured to perform nothing. Please set either of [sort, size, from] to use "
                          "bucket_sort");
    }
    if (!spec->is_pipeline()) return;
    if (spec->buckets_path.steps.empty() && !spec->has_named_paths()) {
        parsing_error("Missing required field [buckets_path] for aggregation [", spec->name, "]");
    }
    ValueFormat::of_numbers(spec->format);
}

void link_children(Spec* parent) {
    std::vector<Spec>& children = parent->children;
    std::vector<int> states(children.size());
    std::vector<size_t> sorted;
    for (size_t at = 0; at < children.size(); ++at) {
        const Spec& child = children[at];
        if (child.type == Type::kGlobal && parent->type != Type::kRoot) {
            execution_error(str_cat("Aggregation [", parent->name, "] cannot have a global sub-aggregation [",
                                    child.name,
                                    "]. Global aggregations can only be defined as top level aggregations"));
        }
        if (child.is_pipeline()) continue;
        states[at] = 2;
        sorted.push_back(at);
    }
    for (size_t at = 0; at < children.size(); ++at) {
        if (children[at].is_pipeline()) check_pipeline_parent(*parent, children[at]);
        sort_pipeline(*parent, at, 0, &states, &sorted);
    }
    std::vector<Spec> unsorted = std::move(children);
    children.clear();
    for (const size_t at : sorted) children.push_back(std::move(unsorted[at]));

    if (parent->is_pipeline()) return;
    for (SortCriterion& criterion : parent->order) {
        if (criterion.by == SortCriterion::By::kPath) link_order_path(*parent, &criterion);
    }
}

}  // namespace sandstore::search::aggs

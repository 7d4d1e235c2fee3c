#include "search/aggregations/aggregations.h"

#include "search/aggregations/result.h"
#include "search/base/error.h"
#include "search/query/query.h"

namespace sandstore::search {
namespace {

// Appends the aggregations below `parent`, and the sources of composites.
void list_aggregations(const AggregationSpec& parent, std::vector<const AggregationSpec*>* by_id) {
    for (const auto* list : {&parent.sources, &parent.children}) {
        for (const AggregationSpec& spec : *list) {
            (*by_id)[spec.id] = &spec;
            list_aggregations(spec, by_id);
        }
    }
}

std::vector<const AggregationSpec*> aggregations_by_id(const AggregationSpec& root) {
    std::vector<const AggregationSpec*> by_id(root.id);
    list_aggregations(root, &by_id);
    return by_id;
}

// The first shard that maps the field decides the format.
void combine_bindings(const AggregationSpec& spec, aggs::Binding next, aggs::Binding* combined) {
    using aggs::ValueKind;
    constexpr auto kUnmapped = aggs::Binding::Origin::kUnmapped;
    ValueKind kind = next.origin > combined->origin ? next.kind : combined->kind;
    if (spec.type == aggs::Type::kTerms && next.origin != kUnmapped && combined->origin != kUnmapped &&
        next.kind != combined->kind) {
        if (next.kind == ValueKind::kString || combined->kind == ValueKind::kString) {
            aggs::execution_error(str_cat("Merging/Reducing the aggregations failed when computing the aggregation [",
                                          spec.name,
                                          "] because the field you gave in the aggregation query existed as two "
                                          "different types in two different indices"));
        }
        kind = ValueKind::kDouble;
    }
    if (next.origin > combined->origin) *combined = std::move(next);
    combined->kind = kind;
}

}  // namespace

Aggregations::Aggregations(const Json& json) : root_(std::make_shared<AggregationSpec>(aggs::parse_request(json))) {}

bool Aggregations::empty() const {
    return root_->children.empty();
}

bool Aggregations::is_reduced_quickly() const {
    constexpr uint32_t kAggregationsMax = 8;
    const auto is_simple = [](const AggregationSpec* spec) {
        return spec->type == aggs::Type::kTerms || spec->is_stats();
    };
    return root_->id <= kAggregationsMax && std::ranges::all_of(aggregations_by_id(*root_), is_simple);
}

std::vector<const Json*> Aggregations::top_hits_bodies() const {
    std::vector<const Json*> bodies;
    for (const AggregationSpec* spec : aggregations_by_id(*root_)) {
        if (spec->type == aggs::Type::kTopHits) bodies.push_back(&spec->top_hits);
    }
    return bodies;
}

Json Aggregations::reduce(const std::vector<std::string_view>& partial_results, const ReduceOptions& options) const {
    const std::vector<const AggregationSpec*> specs = aggregations_by_id(*root_);
    aggs::Reduction reduction;
    reduction.options = options;
    reduction.bindings.resize(specs.size());
    std::vector<std::string_view> parts;
    for (const std::string_view partial_result : partial_results) {
        ByteReader in(partial_result);
        if (in.varint() != aggs::kPartialResultVersion) corrupt("a shard's aggregations have an unknown version");
        options.budget->work(specs.size());
        for (const AggregationSpec* spec : specs) {
            if (!spec->has_field()) continue;
            aggs::Binding binding = aggs::Binding::decode(*spec, &in);
            if (parts.empty()) {
                reduction.bindings[spec->id] = std::move(binding);
            } else {
                combine_bindings(*spec, std::move(binding), &reduction.bindings[spec->id]);
            }
        }
        parts.push_back(in.rest());
    }
    for (const AggregationSpec* spec : specs) {
        if (spec->is_pipeline()) reduction.bindings[spec->id].format = aggs::ValueFormat::of_numbers(spec->format);
        if (parts.empty() && spec->has_field()) reduction.bindings[spec->id] = aggs::Binding(*spec, QueryContext());
    }
    return render_results(reduce_children(*root_, parts, &reduction), reduction);
}

}  // namespace sandstore::search

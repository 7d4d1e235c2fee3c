#include "search/phases/computed_sort.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/query/nested.h"

namespace sandstore::search {
namespace {

constexpr size_t kSortOriginsMax = 1024;

void parse_nested_sort(const Json& json, SortField* field) {
    NestedSort level;
    for (const auto& [key, value] : json.as_object("nested")) {
        if (key == "path") {
            level.path = value.as_string(key);
        } else if (key == "filter") {
            check_query_syntax(level.filter = value);
        } else if (key == "max_children") {
            level.children_max = value.as_int32(key);
        } else if (key != "nested") {
            illegal_argument("malformed nested sort format, unknown field name [", key, "]");
        }
    }
    field->nested.push_back(std::move(level));
    if (const Json* inner = json.find("nested")) parse_nested_sort(*inner, field);
}

void parse_sort_origins(const std::string& name, const Json& value, DistanceSort* distance) {
    if (!distance->field.empty())
        parsing_error("Trying to reset fieldName to [", name, "], already set to [", distance->field, "].");
    distance->field = name;
    const bool is_list = value.is_array() && (value.items().empty() || !value.items()[0].is_number());
    for (const Json& point : is_list ? std::span(value.items()) : std::span(&value, 1)) {
        if (distance->origins.size() == kSortOriginsMax) {
            illegal_argument("a sort by distance may have at most ", kSortOriginsMax, " points");
        }
        distance->origins.push_back(parse_geo_point(point));
    }
}

void parse_distance_option(const std::string& key, const Json& value, DistanceSort* distance) {
    if (key == "unit") {
        distance->unit_meters = meters_per_unit(value.as_string(key));
    } else if (key == "distance_type") {
        distance->function = parse_distance_type(value.as_string(key));
    } else if (key == "ignore_unmapped") {
        distance->ignores_unmapped = value.as_bool(key);
    } else if (key == "validation_method") {
        distance->is_strict = value.as_string(key) == "STRICT" || value.text() == "strict";
    } else {
        parse_sort_origins(key, value, distance);
    }
}

void resolve_distance(const QueryContext& context, ComputedSort* sort) {
    DistanceSort& distance = sort->distance;
    for (GeoPoint& origin : distance.origins) {
        if (distance.is_strict && !is_valid_point(origin)) {
            fail(400, "parse_exception", "illegal point [", java_text(origin.latitude), ", ",
                 java_text(origin.longitude), "] for [GeoDistanceSort] for field [", distance.field, "].");
        }
        origin = normalized_point(origin);
    }
    const Field* field = context.mapping->find(distance.field);
    if (field == nullptr && distance.ignores_unmapped) return;
    if (field == nullptr)
        illegal_argument("failed to find mapper for [", distance.field, "] for geo distance based sort");
    if (field->type != FieldType::kGeoPoint || !field->has_doc_values) {
        illegal_argument("a sort by distance needs a geo_point field with doc values, which [", field->path,
                         "] is not");
    }
    sort->path = field->path;
}

}  // namespace

bool parse_computed_sort_option(const std::string& key, const Json& value, SortField* field) {
    if (key == "nested") {
        if (!field->nested.empty()) illegal_argument("Setting both nested_path/nested_filter and nested not allowed");
        parse_nested_sort(value, field);
    } else if (key == "nested_path" || key == "nested_filter") {
        if (field->nested.empty()) field->nested.emplace_back();
        if (key == "nested_path") field->nested[0].path = value.as_string(key);
        if (key == "nested_filter") check_query_syntax(field->nested[0].filter = value);
    } else if (field->is_by_distance() && key != "mode") {
        parse_distance_option(key, value, &field->distance);
    } else {
        return false;
    }
    return true;
}

std::shared_ptr<const ComputedSort> ComputedSort::of(const SortField& sort, const QueryContext& context) {
    if (sort.nested.empty() && !sort.is_by_distance()) return nullptr;
    auto computed = std::make_shared<ComputedSort>();
    computed->distance = sort.distance;
    if (sort.is_by_distance()) {
        resolve_distance(context, computed.get());
    } else if (const Field* field = context.mapping->find(sort.name)) {
        computed->path = field->path;
    }
    if (computed->path.empty()) return sort.is_by_distance() ? computed : nullptr;
    for (const NestedSort& nested : sort.nested) {
        const uint32_t level = require_nested_field(nested.path, context).nested_level;
        if (level <= computed->level)
            illegal_argument("the nested sort path [", nested.path, "] is not below the one before it");
        computed->level = level;
        computed->children_max = std::min(computed->children_max, nested.children_max);
        if (!nested.filter.is_null()) computed->filters.push_back({level, parse_query(nested.filter, context)});
    }
    return computed;
}

ComputedValues::ComputedValues(const ComputedSort& sort, const ShardReader& reader, Budget* budget)
    : sort_(sort), reader_(reader), budget_(budget), level_(std::max(sort.level, reader.level())) {
    for (const ComputedSort::Filter& filter : sort.filters) {
        const ShardReader& objects = reader.at_level(filter.level);
        Accepted& accepted = filters_.emplace_back();
        accepted.weight = std::make_unique<Weight>(filter.query, objects, Scoring::kNone, budget);
        accepted.level = filter.level;
    }
}

ComputedValues::~ComputedValues() {
    budget_->release(reserved_bytes_);
}

void ComputedValues::enter(const ShardSegment& segment, StringColumn* strings) {
    objects_ = NestedRanges(*segment.reader, level_ - reader_.level());
    const bool has_objects = objects_.objects() != nullptr;
    const SegmentReader& source = has_objects ? *objects_.objects() : *segment.reader;
    const std::string_view path = has_objects ? std::string_view(sort_.path) : "";
    if (strings != nullptr) *strings = source.strings(path);
    column_ = strings != nullptr ? strings->ordinals() : source.numbers(path);
    budget_->release(std::exchange(reserved_bytes_, 0));
    if (column_.empty()) return;
    const auto index = static_cast<size_t>(&segment - reader_.segments().data());
    for (Accepted& filter : filters_) {
        const SegmentReader& filtered = *reader_.at_level(filter.level).segments()[index].reader;
        budget_->reserve(filtered.doc_count() / 8, "sorting");
        reserved_bytes_ += filtered.doc_count() / 8;
        filter.objects = NestedRanges(filtered, level_ - filter.level);
        filter.matches.assign(filtered.doc_count(), false);
        const std::unique_ptr<Scorer> scorer = filter.weight->scorer(index);
        for (Batch batch; scorer->next(&batch);) {
            for (size_t i = 0; i < batch.size; ++i) filter.matches[batch.documents[i]] = true;
        }
    }
}

bool ComputedValues::is_accepted(DocId object) {
    return std::ranges::all_of(filters_,
                               [&](Accepted& filter) { return filter.matches[filter.objects.parent_of(object)]; });
}

std::span<const int64_t> ComputedValues::values(DocId doc) {
    values_.clear();
    if (column_.empty()) return values_;
    const DistanceSort& distance = sort_.distance;
    int64_t left = sort_.children_max;
    for (DocId object = objects_.begin(doc), end = objects_.begin(doc + 1); object < end && left > 0; ++object) {
        const std::span<const int64_t> stored = column_.values(object);
        const size_t count = stored.size() * std::max<size_t>(distance.origins.size(), 1);
        budget_->work(1 + count);
        if (stored.empty() || !is_accepted(object)) continue;
        --left;
        // Only to refuse a document whose values would not fit.
        budget_->reserve((values_.size() + count) * sizeof(int64_t), "sorting");
        budget_->release((values_.size() + count) * sizeof(int64_t));
        for (const int64_t value : stored) {
            if (distance.origins.empty()) values_.push_back(value);
            for (const GeoPoint& origin : distance.origins) {
                values_.push_back(sortable_of(distance.function(origin, decode_point(value)) / distance.unit_meters));
            }
        }
    }
    std::ranges::sort(values_);
    return values_;
}

}  // namespace sandstore::search

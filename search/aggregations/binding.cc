#include "search/aggregations/binding.h"

#include "search/aggregations/scripted_values.h"
#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/query/query.h"

namespace sandstore::search::aggs {
namespace {

bool accepts_strings(const Spec& spec) {
    return spec.type == Type::kTerms || spec.type == Type::kMissing || spec.type == Type::kValueCount ||
           spec.type == Type::kCardinality;
}

FieldType type_of_unmapped(const Spec& spec) {
    const std::string& hint = spec.value_type;
    if (spec.is_geo()) return FieldType::kGeoPoint;
    if (spec.type == Type::kDateHistogram || spec.type == Type::kDateRange || hint == "date") return FieldType::kDate;
    if (spec.type == Type::kAutoDateHistogram) return FieldType::kDate;
    if (hint == "boolean") return FieldType::kBoolean;
    if (hint == "long" || hint == "integer" || hint == "short" || hint == "byte") return FieldType::kLong;
    if (!accepts_strings(spec)) return FieldType::kDouble;
    if (hint == "ip") return FieldType::kIp;
    return hint.empty() || hint == "string" ? FieldType::kKeyword : FieldType::kDouble;
}

std::string date_pattern_of(const Spec& spec, const Field* field) {
    if (!spec.format.empty() || field == nullptr) return spec.format;
    // The first alternative prints, and all of them parse.
    const std::string& printed = field->print_format->pattern();
    const std::string& parsed = field->date_format->pattern();
    return parsed == printed || parsed.starts_with(printed + "||") ? parsed : str_cat(printed, "||", parsed);
}

void bind_type(const Spec& spec, FieldType type, Binding* binding) {
    const Field* field = binding->field;
    const bool is_string = type == FieldType::kText || type == FieldType::kKeyword || type == FieldType::kIp;
    const auto refuse = [&](std::string_view reason) {
        illegal_argument("Field [", spec.field, "] of type [", field != nullptr ? field->type_name : spec.field, "] ",
                         reason);
    };
    const bool only_counts = accepts_strings(spec) && spec.type != Type::kTerms && spec.missing.is_null();
    const bool fits_points = type == FieldType::kGeoPoint ? spec.is_geo() || only_counts : !spec.is_geo();
    if (!fits_points || (is_string && !accepts_strings(spec))) {
        refuse(str_cat("is not supported for aggregation [", info_of(spec.type).name, "]"));
    }
    if ((is_string || type == FieldType::kBoolean) && !spec.format.empty() && field != nullptr) {
        refuse("does not support custom formats");
    }
    const bool is_floating = type >= FieldType::kHalfFloat && type <= FieldType::kScaledFloat;
    binding->kind = is_string ? ValueKind::kString : (is_floating ? ValueKind::kDouble : ValueKind::kLong);
    if (type == FieldType::kDate) {
        binding->format = {ValueFormat::Kind::kDate, date_pattern_of(spec, field), spec.time_zone};
    } else if (type == FieldType::kBoolean || type == FieldType::kIp) {
        binding->format = {is_string ? ValueFormat::Kind::kIp : ValueFormat::Kind::kBoolean, "", {}};
    } else if (!is_string) {
        binding->format = ValueFormat::of_numbers(spec.format);
    }
}

std::optional<int64_t> bind_bound(const Spec& spec, const Binding& binding, const Json& bound, int64_t now_ms) {
    if (bound.is_null()) return std::nullopt;
    if (spec.type == Type::kHistogram) return sortable_of(histogram_index(spec, bound.as_double("bounds")));
    const int64_t time_ms =
        bound.is_number() ? bound.as_int64("bounds")
                          : saturated_long(binding.format.parse(bound.text(), ValueKind::kLong, now_ms).as_double());
    // OpenSearch rounds a bound without the offset, and adds that afterwards.
    return spec.rounding.round(clamp_to_calendar(time_ms) + spec.offset_ms);
}

void bind_histogram(const Spec& spec, int64_t now_ms, Binding* binding) {
    Binding::Bounds& extended = binding->extended_bounds;
    Binding::Bounds& hard = binding->hard_bounds;
    extended = {bind_bound(spec, *binding, spec.extended_bounds.from, now_ms),
                bind_bound(spec, *binding, spec.extended_bounds.to, now_ms)};
    hard = {bind_bound(spec, *binding, spec.hard_bounds.from, now_ms),
            bind_bound(spec, *binding, spec.hard_bounds.to, now_ms)};
    if (extended.min && extended.max && *extended.min > *extended.max) {
        illegal_argument("[extended_bounds.min][", spec.extended_bounds.from.text(),
                         "] cannot be greater than [extended_bounds.max][", spec.extended_bounds.to.text(),
                         "] for histogram aggregation [", spec.name, "]");
    }
    if ((hard.min && extended.min && *extended.min < *hard.min) ||
        (hard.max && extended.max && *extended.max > *hard.max)) {
        const auto text = [&](const Json& bound) {
            return bound.is_number() && spec.type == Type::kHistogram ? java_text(bound.as_double("")) : bound.text();
        };
        illegal_argument("Extended bounds have to be inside hard bounds, hard bounds: [", text(spec.hard_bounds.from),
                         "--", text(spec.hard_bounds.to), "], extended bounds: [", text(spec.extended_bounds.from),
                         "--", text(spec.extended_bounds.to), "]");
    }
    if (spec.type == Type::kDateHistogram) {
        if (hard.max) --*hard.max;
    } else if (hard.min &&
               histogram_key(spec, double_of_sortable(*hard.min)) < spec.hard_bounds.from.as_double("min")) {
        ++*hard.min;  // The bucket starts below the bound.
    }
}

double bind_range_end(const Spec& spec, const Binding& binding, const Json& bound, double open_end, int64_t now_ms) {
    if (bound.is_null()) return open_end;
    if (bound.is_number() && (spec.type == Type::kRange || binding.format.kind() != ValueFormat::Kind::kDate)) {
        return bound.as_double("ranges");
    }
    const std::string text = bound.is_number() ? str_cat(bound.as_int64("ranges")) : bound.text();
    return binding.format.parse(text, ValueKind::kDouble, now_ms).as_double();
}

}  // namespace

Binding::Binding(const Spec& spec, const QueryContext& context) {
    FieldType type = type_of_unmapped(spec);
    if (spec.field == "_index" || spec.field == "_id") {
        type = FieldType::kKeyword;
        origin = Origin::kField;
    } else if (spec.field == "_seq_no" || spec.field == "_version") {
        type = FieldType::kLong;
        origin = Origin::kField;
    } else if (const Field* mapped = context.mapping == nullptr ? nullptr : context.mapping->find(spec.field)) {
        field = mapped;
        if (!field->has_points() || !field->has_doc_values) field->require_aggregatable();
        type = field->type;
        origin = Origin::kField;
    }
    bind_type(spec, type, this);
    if (spec.script) bind_script(spec, this);
    if (spec.field == "_index") {
        missing = {ValueKind::kString, 0, context.index_name};
    } else if (!spec.missing.is_null() && (field != nullptr || origin != Origin::kField)) {
        missing = spec.is_geo() ? Key{kind, spec.missing.as_int64("missing"), {}}
                                : format.parse(spec.missing.text(), kind, context.now_ms);
        kind = missing.kind;
        origin = std::max(origin, Origin::kMissingOnly);
    }
    if (spec.script) field = nullptr;  // Its column says nothing about the script's values.
    if (spec.script && spec.field.empty()) origin = Origin::kField;
    if (spec.is_histogram()) bind_histogram(spec, context.now_ms, this);
    for (const RangeSpec& range : spec.ranges) {
        ranges.push_back({bind_range_end(spec, *this, range.from, -INFINITY, context.now_ms),
                          bind_range_end(spec, *this, range.to, INFINITY, context.now_ms)});
    }
}

void Binding::encode(ByteWriter* out) const {
    out->fixed(origin);
    out->fixed(kind);
    out->fixed(format.kind());
    out->string(format.pattern());
    for (const std::optional<int64_t>& bound : {extended_bounds.min, extended_bounds.max}) {
        out->boolean(bound.has_value());
        out->signed_varint(bound.value_or(0));
    }
    for (const Range& range : ranges) out->fixed(range);
}

Binding Binding::decode(const Spec& spec, ByteReader* in) {
    Binding binding;
    binding.origin = in->fixed<Origin>();
    binding.kind = in->fixed<ValueKind>();
    const auto format_kind = in->fixed<ValueFormat::Kind>();
    binding.format = {format_kind, std::string(in->string()), spec.time_zone};
    for (std::optional<int64_t>* bound : {&binding.extended_bounds.min, &binding.extended_bounds.max}) {
        const bool has_value = in->boolean();
        const int64_t value = in->signed_varint();
        if (has_value) *bound = value;
    }
    for (size_t at = 0; at < spec.ranges.size(); ++at) binding.ranges.push_back(in->fixed<Range>());
    return binding;
}

}  // namespace sandstore::search::aggs

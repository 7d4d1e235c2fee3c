#include "search/phases/sort_plan.h"

#include <algorithm>
#include <cfloat>
#include <cmath>

#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/phases/computed_sort.h"
#include "search/query/document_script.h"

namespace sandstore::search {
namespace {

using PlanKey = SortPlan::Key;

[[noreturn]] void refuse_sort(const QueryContext& context, std::string reason) {
    throw Error(Error(400, "query_shard_exception", std::move(reason))
                    .with("index", context.index_name)
                    .with("index_uuid", context.index_uuid));
}

PlanKey::Type sort_type_of(std::string_view mapping_type) {
    constexpr std::pair<std::string_view, PlanKey::Type> kTypes[] = {
        {"byte", PlanKey::Type::kInt32},       {"short", PlanKey::Type::kInt32},
        {"integer", PlanKey::Type::kInt32},    {"boolean", PlanKey::Type::kInt32},
        {"long", PlanKey::Type::kInt64},       {"date", PlanKey::Type::kInt64},
        {"date_nanos", PlanKey::Type::kInt64}, {"unsigned_long", PlanKey::Type::kInt64},
        {"half_float", PlanKey::Type::kFloat}, {"float", PlanKey::Type::kFloat},
        {"double", PlanKey::Type::kDouble},    {"scaled_float", PlanKey::Type::kDouble},
        {"keyword", PlanKey::Type::kString},   {"string", PlanKey::Type::kString},
        {"text", PlanKey::Type::kString},      {"ip", PlanKey::Type::kString}};
    for (const auto& [name, type] : kTypes) {
        if (name == mapping_type) return type;
    }
    illegal_argument("No mapper found for type [", mapping_type, "]");
}

// Converts a value of `missing` or `search_after`. Numbers are taken as they appear in a hit's `sort`.
SortValue sort_value_of(const PlanKey& key, const Json& value, int64_t now_ms) {
    if (key.type == PlanKey::Type::kString) {
        const bool is_address = key.field != nullptr && key.field->type == FieldType::kIp;
        return {SortValue::Type::kString, 0, is_address ? key.field->string_of(value) : value.text()};
    }
    const std::string& text = value.text();
    const bool is_date = key.field != nullptr && key.field->type == FieldType::kDate;
    if (is_date && value.is_string() && (key.format || !parse_int64(text))) {
        const DateFormat& format = key.format ? *key.format : *key.field->date_format;
        if (key.has_nanos) return {SortValue::Type::kInteger, format.parse_math_nanos(text, now_ms)};
        const int64_t time_ms = format.parse_math(text, now_ms);
        return key.is_floating() ? SortValue{SortValue::Type::kFloating, sortable_of(static_cast<double>(time_ms))}
                                 : SortValue{SortValue::Type::kInteger, time_ms};
    }
    std::optional<double> number = parse_double(text);
    if (text == "Infinity" || text == "-Infinity") number = text == "Infinity" ? HUGE_VAL : -HUGE_VAL;
    if (!number) fail(400, "number_format_exception", "For input string: \"", text, "\"");
    if (key.type == PlanKey::Type::kFloat) {
        number = std::abs(*number) > FLT_MAX * (1 + 0x1p-25) ? *number * HUGE_VAL : static_cast<float>(*number);
    }
    if (key.is_floating()) return {SortValue::Type::kFloating, sortable_of(*number)};
    if (const auto exact = parse_int64(text)) return {SortValue::Type::kInteger, *exact};
    // JavaScript clients round the numbers that stand for missing values to just outside the range.
    if (std::abs(*number) >= 0x1p63) return {SortValue::Type::kInteger, *number > 0 ? INT64_MAX : INT64_MIN};
    return {SortValue::Type::kInteger, static_cast<int64_t>(*number)};
}

SortValue extreme_sort_value(const PlanKey& key, bool comes_first) {
    const bool is_low = comes_first != key.is_descending;
    if (key.type == PlanKey::Type::kString) return {comes_first ? SortValue::Type::kFirst : SortValue::Type::kLast};
    if (key.is_floating()) return {SortValue::Type::kFloating, sortable_of(is_low ? -HUGE_VAL : HUGE_VAL)};
    if (key.type == PlanKey::Type::kInt32) return {SortValue::Type::kInteger, is_low ? INT32_MIN : INT32_MAX};
    return {SortValue::Type::kInteger, is_low ? INT64_MIN : INT64_MAX};
}

void resolve_mapped_key(const SortField& sort, const QueryContext& context, PlanKey* key) {
    key->field = context.mapping->find(sort.name);
    if (key->field != nullptr) {
        key->field->require_aggregatable();
    } else if (sort.unmapped_type.empty()) {
        refuse_sort(context, str_cat("No mapping found for [", sort.name, "] in order to sort on"));
    }
    const std::string_view type = key->field != nullptr ? key->field->type_name : sort.unmapped_type;
    key->type = key->field != nullptr && key->field->has_strings() ? PlanKey::Type::kString : sort_type_of(type);
    if (!sort.format.empty() && key->field != nullptr) {
        if (key->field->type != FieldType::kDate) {
            illegal_argument("Field [", sort.name, "] of type [", type, "] does not support custom formats");
        }
        key->format.emplace(sort.format);
    }
    if (key->type == PlanKey::Type::kString) key->source = PlanKey::Source::kStrings;
    const bool stores_nanos = key->field != nullptr && key->field->has_nanos;
    key->has_nanos =
        sort.numeric_type.empty() || sort.numeric_type == "long" ? stores_nanos : sort.numeric_type == "date_nanos";
    key->changes_unit = key->has_nanos != stores_nanos;
    if (sort.numeric_type.empty()) return;
    if (key->type == PlanKey::Type::kString) {
        refuse_sort(context, str_cat("[numeric_type] option cannot be set on a non-numeric field, got ", type));
    }
    key->type = sort_type_of(sort.numeric_type);
}

PlanKey resolve_sort_key(const SortField& sort, const QueryContext& context) {
    PlanKey key;
    key.name = sort.name;
    key.is_descending = sort.is_descending;
    key.mode = sort.mode;
    if (sort.name == "_score") {
        key.source = PlanKey::Source::kScore;
        key.type = PlanKey::Type::kFloat;
    } else if (sort.name == "_doc") {
        key.source = PlanKey::Source::kDocument;
    } else if (sort.name == "_seq_no") {
        key.source = PlanKey::Source::kSeqNos;
    } else if (sort.name == "_id" || sort.name == "_index") {
        key.source = sort.name == "_id" ? PlanKey::Source::kIds : PlanKey::Source::kStrings;
        key.type = PlanKey::Type::kString;
    } else if (sort.script) {
        key.source = sort.sorts_strings ? PlanKey::Source::kStrings : PlanKey::Source::kNumbers;
        key.type = sort.sorts_strings ? PlanKey::Type::kString : PlanKey::Type::kDouble;
        key.script = std::make_shared<IndexScript>(sort.script, context);
    } else if (sort.is_by_distance()) {
        key.type = PlanKey::Type::kDouble;
        key.computed = ComputedSort::of(sort, context);
        key.missing = {SortValue::Type::kFloating, sortable_of(HUGE_VAL)};  // In either direction.
        return key;
    } else {
        resolve_mapped_key(sort, context, &key);
        key.computed = ComputedSort::of(sort, context);
    }
    if (key.type == PlanKey::Type::kString && key.mode > SortField::Mode::kMax) {
        refuse_sort(context, "we only support AVG, MEDIAN and SUM on number based fields");
    }
    if (sort.name == "_index") {
        key.missing = {SortValue::Type::kString, 0, context.index_name};  // No document has a value of its own.
    } else if (sort.missing.is_null()) {
        key.missing = extreme_sort_value(key, sort.is_missing_first);
    } else {
        key.missing = sort_value_of(key, sort.missing, context.now_ms);
    }
    return key;
}

Json sort_value_to_json(const PlanKey& key, const SortValue& value) {
    switch (value.type) {
        case SortValue::Type::kInteger:
            if (!key.format || value.number == INT64_MIN || value.number == INT64_MAX) return value.number;
            return key.has_nanos ? key.format->format_nanos(value.number) : key.format->format(value.number);
        case SortValue::Type::kFloating:
            if (key.type == PlanKey::Type::kFloat) return static_cast<float>(double_of_sortable(value.number));
            return double_of_sortable(value.number);
        case SortValue::Type::kString:
            return key.field != nullptr ? key.field->string_to_text(value.text) : value.text;
        default:
            return {};
    }
}

}  // namespace

SortPlan::SortPlan(const std::vector<SortField>& sort, const QueryContext& context, bool has_equal_scores) {
    for (const SortField& field : sort) {
        keys_.push_back(resolve_sort_key(field, context));
        directions_.push_back(field.is_descending ? 'd' : 'a');
    }
    if (!sort.empty()) return;
    Key& key = keys_.emplace_back();
    key.source = has_equal_scores ? Key::Source::kDocument : Key::Source::kScore;
    key.is_descending = !has_equal_scores;
}

bool SortPlan::uses_scores() const {
    return sorts_by_score() ||
           std::ranges::any_of(keys_, [](const Key& key) { return key.script && key.script->script->uses_score(); });
}

bool SortPlan::sorts_by_score() const {
    return directions_.empty() ||
           std::ranges::any_of(keys_, [](const Key& key) { return key.source == Key::Source::kScore; });
}

Hit SortPlan::position_after(const Json& values, int64_t now_ms) const {
    if (directions_.empty()) illegal_argument("Sort must contain at least one field.");
    if (values.items().size() != keys_.size()) {
        illegal_argument("search_after has ", values.items().size(), " value(s) but sort has ", keys_.size(), ".");
    }
    Hit position;
    position.document = UINT32_MAX;
    for (const Key& key : keys_) {
        const Json& value = values.items()[position.values.size()];
        try {
            position.values.push_back(value.is_null() ? key.missing : sort_value_of(key, value, now_ms));
        } catch (const Error& error) {
            throw Error(Error(400, "illegal_argument_exception",
                              str_cat("Failed to parse search_after value for field [", key.name, "]."))
                            .caused_by(error));
        }
    }
    return position;
}

Json SortPlan::values_to_json(const Hit& hit) const {
    Json values = Json::array();
    for (size_t i = 0; i < hit.values.size(); ++i) values.push(sort_value_to_json(keys_[i], hit.values[i]));
    return values;
}

}  // namespace sandstore::search

// Parses the functions of a function_score query.
#include <cmath>

#include "search/analysis/unicode.h"
#include "search/mapping/mapping.h"
#include "search/query/parameters.h"
#include "search/query/score_function.h"
#include "search/store/hash.h"
#include "search/time/date_format.h"

namespace sandstore::search::queries {
namespace {

using FunctionColumn = ScoreFunction::Column;

const Field* find_function_field(const QueryBuilder& builder, const std::string& name, ScoreFunction* function) {
    const Field* field = builder.find(name);
    function->field = field != nullptr ? field->path : name;
    if (field == nullptr) return nullptr;
    if (field->path == kSequenceNumberField) {
        function->column = FunctionColumn::kSeqNos;
    } else if (field->path == "_id") {
        function->column = FunctionColumn::kIds;
    } else if (field->has_points()) {
        function->column = FunctionColumn::kPoints;
    } else {
        field->require_aggregatable();
        if (field->has_nanos && function->kind != ScoreFunction::Kind::kRandom) {
            unsupported("score functions on the date_nanos field [", field->path, "]");
        }
        function->column = field->is_floating() ? FunctionColumn::kFloating : FunctionColumn::kIntegers;
        if (!field->has_numbers()) function->column = FunctionColumn::kStrings;
    }
    return field;
}

void check_function_keys(std::string_view name, const Json& body, std::string_view known) {
    for (const Json::Member& member : body.members()) {
        if (member.key == "_name" || has_word(known, member.key)) continue;
        parsing_error(name, " query does not support [", member.key, "]");
    }
}

void parse_field_value_factor(const Json& body, const QueryBuilder& builder, ScoreFunction* function) {
    constexpr std::string_view kKeys = "field factor modifier missing";
    check_function_keys("field_value_factor", body, kKeys);
    const Parameters parameters("field_value_factor", body, kKeys);
    function->kind = ScoreFunction::Kind::kFieldValue;
    function->factor = parameters.number("factor", 1);
    if (const Json* missing = parameters.scalar("missing")) function->missing = missing->as_double("missing");
    if (const Json* modifier = parameters.scalar("modifier")) {
        function->modifier = static_cast<ScoreFunction::Modifier>(parse_choice("modifier", *modifier, kModifierNames));
    }
    if (parameters.scalar("field") == nullptr) parsing_error("[field_value_factor] required field 'field' missing");
    if (!builder.has_mapping()) return;
    const Field* field = find_function_field(builder, parameters.text("field"), function);
    if (field == nullptr && !function->missing) {
        illegal_argument("Unable to find a field mapper for field [", function->field,
                         "]. No 'missing' value defined.");
    }
    if (field != nullptr && !field->is_number() && field->type != FieldType::kDate &&
        field->type != FieldType::kBoolean) {
        illegal_argument("[field_value_factor] needs a numeric field, but [", field->path, "] is of type [",
                         field->type_name, "]");
    }
}

// No source of the numbers depends on the replica, so a seed gives the same order on all of them.
void parse_random_score(const Json& body, const QueryBuilder& builder, ScoreFunction* function) {
    check_function_keys("random_score", body, "seed field");
    const Parameters parameters("random_score", body, "seed field");
    const QueryContext& context = builder.context();
    const Json* seed = parameters.scalar("seed");
    function->kind = ScoreFunction::Kind::kRandom;
    function->seed = context.now_ms;
    if (seed != nullptr && !seed->is_integer() && !seed->is_string()) {
        parsing_error("random_score seed must be an int, long or string, not '", seed->token_name(), "'");
    }
    if (seed != nullptr) {
        function->seed = seed->is_string() ? static_cast<int32_t>(store_hash(seed->text(), 0)) : seed->as_int64("seed");
    }
    const std::string name = parameters.text("field", seed != nullptr ? "_id" : kSequenceNumberField);
    if (!builder.has_mapping()) return;
    if (find_function_field(builder, name, function) == nullptr) {
        illegal_argument("Field [", name, "] is not mapped on [", context.index_name,
                         "] and cannot be used as a source of random numbers.");
    }
    function->salt = store_hash(context.index_name, store_hash_mix(function->seed, context.shard));
}

// Sets the origin, and returns the scale and the offset in the field's unit: itself, milliseconds or meters.
std::pair<double, double> parse_decay_lengths(const Field& field, const Json& options, int64_t now_ms,
                                              ScoreFunction* function) {
    const Json& origin = options.get("origin");
    const Json& scale = options.get("scale");
    const Json& offset = options.get("offset");
    if (field.type == FieldType::kDate) {
        if (scale.is_null()) fail(400, "parse_exception", "[scale] must be set for date fields.");
        const int64_t origin_ms =
            origin.is_null() ? now_ms : field.date_format->parse_math(origin.as_string("origin"), now_ms);
        function->origin = static_cast<double>(origin_ms);
        return {parse_duration_ms(scale.as_string("scale"), "scale"),
                offset.is_null() ? 0 : parse_duration_ms(offset.as_string("offset"), "offset")};
    }
    if (field.type == FieldType::kGeoPoint) {
        if (scale.is_null()) fail(400, "parse_exception", "[origin] and [scale] must be set for geo fields.");
        if (!origin.is_null()) function->origin_point = parse_geo_point(origin);
        return {parse_distance_meters(scale.as_string("scale")),
                offset.is_null() ? 0 : parse_distance_meters(offset.as_string("offset"))};
    }
    if (!field.is_number()) {
        parsing_error("field [", field.path, "] is of type [", field.type_name,
                      "], but only numeric types are supported.");
    }
    if (origin.is_null() || scale.is_null()) {
        fail(400, "parse_exception", "both [scale] and [origin] must be set for numeric fields.");
    }
    function->origin = origin.as_double("origin");
    return {scale.as_double("scale"), offset.is_null() ? 0 : offset.as_double("offset")};
}

void parse_decay(const Json& body, const QueryBuilder& builder, ScoreFunction* function) {
    constexpr std::string_view kModes[] = {"min", "max", "avg", "sum", "median"};
    const Json::Member* target = nullptr;
    for (const Json::Member& member : body.members()) {
        if (member.value.is_object() && target == nullptr) {
            target = &member;
        } else if (member.key == "multi_value_mode") {
            function->mode = static_cast<ScoreFunction::Mode>(parse_choice(member.key, member.value, kModes));
        } else if (member.key != "_name") {
            parsing_error("malformed score function score parameters.");
        }
    }
    if (target == nullptr) parsing_error("malformed score function score parameters.");
    if (!builder.has_mapping()) return;
    const Field* field = find_function_field(builder, target->key, function);
    if (field == nullptr) parsing_error("unknown field [", target->key, "]");
    for (const Json::Member& member : target->value.members()) {
        if (has_word("origin scale offset decay", member.key)) continue;
        fail(400, "parse_exception", "parameter [", member.key, "] not supported!");
    }
    const auto [scale, offset] = parse_decay_lengths(*field, target->value, builder.context().now_ms, function);
    const Json* given_decay = target->value.find("decay");
    const double decay = given_decay != nullptr ? given_decay->as_double("decay") : 0.5;
    if (scale <= 0) illegal_argument("function_score : scale must be > 0.0.");
    if (decay <= 0 || decay >= 1) illegal_argument("function_score : decay must be in the range [0..1].");
    if (offset < 0) illegal_argument("function_score : offset must be > 0.0");
    function->offset = offset;
    if (function->kind == ScoreFunction::Kind::kGauss) function->rate = 0.5 * scale * scale / std::log(decay);
    if (function->kind == ScoreFunction::Kind::kExp) function->rate = std::log(decay) / scale;
    if (function->kind == ScoreFunction::Kind::kLinear) function->rate = scale / (1 - decay);
}

}  // namespace

size_t parse_choice(std::string_view what, const Json& value, std::span<const std::string_view> names) {
    std::string text;
    append_lower_case(value.as_string(what), &text);
    std::string list;
    for (size_t i = 0; i < names.size(); ++i) {
        if (names[i] == text) return i;
        str_append(&list, i == 0 ? "" : ", ", names[i]);
    }
    illegal_argument("unknown [", what, "] value [", value.text(), "]; expected one of [", list, "]");
}

ScoreFunction ScoreFunction::parse(std::string_view name, const Json& body, const QueryBuilder& builder) {
    ScoreFunction function;
    function.name = body.get("_name").text();
    if (name == "field_value_factor") {
        parse_field_value_factor(body, builder, &function);
    } else if (name == "script_score") {
        check_function_keys(name, body, "script");
        function.kind = Kind::kScript;
        function.script = {Script::compile(body.get("script"), ScriptContext::kScore, builder.budget()),
                           builder.context()};
    } else if (name == "random_score") {
        parse_random_score(body, builder, &function);
    } else {
        if (!has_word("gauss exp linear", name)) parsing_error("unknown function [", name, "] in [function_score]");
        function.kind = name == "gauss" ? Kind::kGauss : name == "exp" ? Kind::kExp : Kind::kLinear;
        parse_decay(body, builder, &function);
    }
    return function;
}

}  // namespace sandstore::search::queries

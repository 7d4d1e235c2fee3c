// The field types that hold values, and their parameters.
#include <algorithm>

#include "search/analysis/components.h"
#include "search/mapping/completion.h"
#include "search/mapping/definition.h"
#include "search/mapping/field_values.h"
#include "search/time/date_format.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kNumberParameters =
    "index doc_values store ignore_malformed coerce null_value meta fields copy_to boost";
constexpr std::string_view kDateParameters =
    "index doc_values store format print_format locale null_value ignore_malformed boost meta fields copy_to";
constexpr std::string_view kRangeParameters = "index doc_values store coerce boost meta fields copy_to";

constexpr NamedFieldType kFieldTypes[] = {
    {"text", FieldType::kText,
     "boost index store doc_values=false fields copy_to meta index_options=positions term_vector norms=true analyzer "
     "search_analyzer search_quote_analyzer similarity eager_global_ordinals position_increment_gap fielddata "
     "index_prefixes index_phrases"},
    {"keyword", FieldType::kKeyword,
     "index doc_values store null_value eager_global_ordinals ignore_above index_options norms similarity normalizer "
     "split_queries_on_whitespace boost meta fields copy_to"},
    {"object", FieldType::kObject, ""},
    {"long", FieldType::kLong, kNumberParameters},
    {"integer", FieldType::kInteger, kNumberParameters},
    {"short", FieldType::kShort, kNumberParameters},
    {"byte", FieldType::kByte, kNumberParameters},
    {"double", FieldType::kDouble, kNumberParameters},
    {"float", FieldType::kFloat, kNumberParameters},
    {"half_float", FieldType::kHalfFloat, kNumberParameters},
    {"scaled_float", FieldType::kScaledFloat,
     "index doc_values store ignore_malformed meta scaling_factor coerce null_value fields copy_to boost"},
    {"date", FieldType::kDate, kDateParameters},
    {"boolean", FieldType::kBoolean, "meta boost doc_values index null_value store fields copy_to"},
    {"ip", FieldType::kIp, "index doc_values store ignore_malformed null_value meta fields copy_to"},
    {"binary", FieldType::kBinary, "meta store doc_values=false fields copy_to"},
    {"geo_point", FieldType::kGeoPoint,
     "index doc_values store fields copy_to meta ignore_malformed ignore_z_value null_value"},
    {"knn_vector", FieldType::kKnnVector,
     "store doc_values dimension data_type method model_id meta mode compression_level space_type"},
    {"completion", FieldType::kCompletion,
     "analyzer search_analyzer preserve_separators preserve_position_increments max_input_length meta fields copy_to"},
    {"alias", FieldType::kAlias, "path"},
    {"nested", FieldType::kNested, ""},
    // These differ from text and keyword in their defaults and scores.
    {"match_only_text", FieldType::kText,
     "index store doc_values=false fields copy_to meta analyzer search_analyzer search_quote_analyzer "
     "position_increment_gap"},
    {"wildcard", FieldType::kKeyword, "null_value ignore_above normalizer doc_values=false meta fields copy_to"},
    {"constant_keyword", FieldType::kKeyword, "value meta"},
    {"date_nanos", FieldType::kDate, kDateParameters},
    {"integer_range", FieldType::kRange, kRangeParameters},
    {"long_range", FieldType::kRange, kRangeParameters},
    {"float_range", FieldType::kRange, kRangeParameters},
    {"double_range", FieldType::kRange, kRangeParameters},
    {"ip_range", FieldType::kRange, kRangeParameters},
    {"date_range", FieldType::kRange, "index doc_values store coerce format locale boost meta fields copy_to"},
};

constexpr std::string_view kUnsupportedTypes =
    " derived flat_object geo_shape join percolator rank_feature rank_features search_as_you_type token_count "
    "unsigned_long xy_point xy_shape ";

// OpenSearch ignores these on a type that does not have them.
constexpr std::string_view kToleratedParameters = " store meta boost index doc_values index_options similarity ";

enum class ParameterKind : uint8_t { kFlag, kInteger, kText, kOther };

struct FieldParameter {
    std::string_view name;
    ParameterKind kind;
    std::string_view fallback;  // "null": any value is shown.
    bool is_updatable;
};

constexpr FieldParameter kFieldParameters[] = {
    {"index", ParameterKind::kFlag, "true", false},
    {"doc_values", ParameterKind::kFlag, "true", false},
    {"store", ParameterKind::kFlag, "false", false},
    {"norms", ParameterKind::kFlag, "false", false},
    {"coerce", ParameterKind::kFlag, "null", true},
    {"ignore_malformed", ParameterKind::kFlag, "null", true},
    {"ignore_z_value", ParameterKind::kFlag, "null", true},
    {"eager_global_ordinals", ParameterKind::kFlag, "false", true},
    {"fielddata", ParameterKind::kFlag, "false", true},
    {"index_phrases", ParameterKind::kFlag, "false", false},
    {"split_queries_on_whitespace", ParameterKind::kFlag, "false", true},
    {"ignore_above", ParameterKind::kInteger, "2147483647", true},
    {"position_increment_gap", ParameterKind::kInteger, "-1", false},
    {"analyzer", ParameterKind::kText, "default", false},
    {"search_analyzer", ParameterKind::kText, "null", true},
    {"search_quote_analyzer", ParameterKind::kText, "null", true},
    {"normalizer", ParameterKind::kText, "default", false},
    {"index_options", ParameterKind::kText, "docs", false},
    {"term_vector", ParameterKind::kText, "no", false},
    {"similarity", ParameterKind::kText, "null", false},
    {"format", ParameterKind::kText, DateFormat::kDefault, false},
    {"print_format", ParameterKind::kText, "null", true},
    {"locale", ParameterKind::kText, "null", false},
    {"path", ParameterKind::kText, "null", true},
    {"value", ParameterKind::kText, "null", false},
    {"dimension", ParameterKind::kInteger, "null", false},
    {"data_type", ParameterKind::kText, "FLOAT", false},
    {"space_type", ParameterKind::kText, "null", false},
    {"mode", ParameterKind::kText, "null", false},
    {"compression_level", ParameterKind::kText, "null", false},
    {"model_id", ParameterKind::kText, "null", false},
    {"method", ParameterKind::kOther, "null", false},
    {"preserve_separators", ParameterKind::kFlag, "null", false},
    {"preserve_position_increments", ParameterKind::kFlag, "null", false},
    {"max_input_length", ParameterKind::kInteger, "null", true},
    {"boost", ParameterKind::kOther, "1.0", true},
    {"scaling_factor", ParameterKind::kOther, "null", false},
    {"null_value", ParameterKind::kOther, "null", false},
    {"index_prefixes", ParameterKind::kOther, "null", false},
    {"meta", ParameterKind::kOther, "null", true},
    {"fields", ParameterKind::kOther, "null", true},
    {"copy_to", ParameterKind::kOther, "null", true},
};

// Takes the next parameter from the front of a NamedFieldType's list.
FieldParameter take_parameter(std::string_view* list) {
    const std::string_view entry = list->substr(0, list->find(' '));
    list->remove_prefix(std::min(entry.size() + 1, list->size()));
    const std::string_view name = entry.substr(0, entry.find('='));
    FieldParameter parameter = *std::find_if(std::begin(kFieldParameters), std::end(kFieldParameters),
                                             [name](const FieldParameter& known) { return known.name == name; });
    if (name.size() < entry.size()) parameter.fallback = entry.substr(name.size() + 1);
    return parameter;
}

std::optional<FieldParameter> find_parameter(const NamedFieldType& type, std::string_view name) {
    std::string_view list = type.parameters;
    for (size_t at = list.find(name); at != std::string_view::npos; at = list.find(name, at + 1)) {
        if (at > 0 && list[at - 1] != ' ') continue;
        std::string_view rest = list.substr(at);
        const FieldParameter parameter = take_parameter(&rest);
        if (parameter.name == name) return parameter;
    }
    return std::nullopt;
}

// Checks the parameters of one field and puts them in canonical form.
struct LeafParser {
    Json convert(const FieldParameter& parameter, const Json& value) const {
        const std::string_view key = parameter.name;
        if (parameter.kind == ParameterKind::kFlag) return value.as_bool(key);
        if (parameter.kind == ParameterKind::kInteger) return value.as_int32(key);
        if (parameter.kind == ParameterKind::kText) return checked_text(key, value.as_string(key));
        if (key == "boost") return static_cast<float>(value.as_double(key));
        if (key == "null_value") return null_value(value);
        if (key == "fields") return multi_fields(value);
        if (key == "method") return value;
        if (key == "meta") return meta(value);
        if (key == "scaling_factor") {
            const double factor = value.as_double(key);
            if (factor <= 0)
                illegal_argument("[scaling_factor] must be a positive number, got [", java_text(factor), "]");
            return factor;
        }
        Json converted;
        if (key == "copy_to") {
            constexpr size_t kTargetsMax = 1024;
            if (value.items().size() > kTargetsMax) unsupported("more than ", kTargetsMax, " fields in [copy_to]");
            for (std::string& target : value.as_strings(key)) converted.push(std::move(target));
            return converted;
        }
        converted = Json::object({{"min_chars", 2}, {"max_chars", 5}});
        for (const Json::Member& member : value.as_object(key)) {
            if (!converted.find(member.key)) mapping_error("unknown parameter [", member.key, "] of [index_prefixes]");
            converted[member.key] = member.value.as_int32(member.key);
        }
        return converted;
    }

    void require_one_of(std::string_view key, const std::string& text, std::string_view choices) const {
        for (const std::string& choice : split_list(choices)) {
            if (text == choice.substr(choice.starts_with(' '))) return;
        }
        mapping_error("Unknown value [", text, "] for field [", key, "] - accepted values are [", choices, "]");
    }

    Json checked_text(std::string_view key, const std::string& text) const {
        if (key.ends_with("analyzer") && !context->analyzers.find(text)) {
            refuse_if_unsupported_analysis("analyzer", text);
            illegal_argument("analyzer [", text, "] has not been configured in mappings");
        }
        if (key == "normalizer" && text != "default" && !context->analyzers.find_normalizer(text)) {
            mapping_error("normalizer [", text, "] not found for field [", name, "]");
        }
        if (key == "similarity" && text != "BM25" && text != "boolean") {
            mapping_error("Unknown Similarity type [", text, "] for field [", name, "]");
        }
        if (key == "index_options") {
            require_one_of(key, text,
                           type.type == FieldType::kText ? "positions, docs, freqs, offsets" : "docs, freqs");
        }
        if (key == "term_vector") {
            require_one_of(key, text,
                           "no, yes, with_positions, with_offsets, with_positions_offsets, with_positions_payloads, "
                           "with_positions_offsets_payloads");
        }
        try {
            if (key.ends_with("format")) static_cast<void>(DateFormat(text));
        } catch (const Error& cause) {
            throw Error(
                Error(400, cause.type, str_cat("Error parsing [", key, "] on field [", name, "]: ", cause.reason))
                    .caused_by(cause));
        }
        return text;
    }

    Json null_value(const Json& value) const {
        Field field;
        field.path = name;
        field.type = type.type;
        field.type_name = type.name;
        if (type.type == FieldType::kBoolean) return value.as_bool("null_value");
        if (field.is_integer()) return field.number_of(value);
        if (field.is_floating()) return value.as_double("null_value");
        if (type.type != FieldType::kGeoPoint) return value.as_string("null_value");
        const GeoPoint point = parse_geo_point(field, value);
        return Json::object({{"lat", point.latitude}, {"lon", point.longitude}});
    }

    Json meta(const Json& value) const {
        if (value.as_object("meta").size() > 5) {
            mapping_error("[meta] can't have more than 5 entries, but got ", value.members().size(), " on field [",
                          name, "]");
        }
        for (const auto& [key, entry] : value.members()) {
            if (key.size() > 20) {
                mapping_error("[meta] keys can't be longer than 20 chars, but got [", key, "] for field [", name, "]");
            }
            if (!entry.is_string() || entry.text().size() > 50) {
                mapping_error("[meta] values can only be strings of up to 50 chars, but got [", java_preview(entry),
                              "] for field [", name, "]");
            }
        }
        return value.members().empty() ? Json() : value;
    }

    Json multi_fields(const Json& value) const {
        Json fields;
        if (value.is_array() && value.items().empty()) return fields;
        for (const auto& [key, definition] : value.as_object("fields")) {
            if (key.empty()) illegal_argument("name cannot be empty string");
            if (key.find('.') != std::string::npos) {
                mapping_error("Field name [", key, "] which is a multi field of [", name, "] cannot contain '.'");
            }
            const std::string& type_name = definition.get("type").text();
            if (type_name.empty()) mapping_error("no type specified for property [", key, "]");
            if (type_name == "object" || type_name == "nested" || type_name == "alias") {
                mapping_error("Type [", type_name, "] cannot be used in multi field");
            }
            if (depth >= kMappingDepthMax) check_object_depth(name, depth, context->settings);
            if (context->leaf_count > context->settings.total_fields_limit) refuse_field_count(context->settings);
            fields.add(key, canonical_leaf(key, definition, depth + 1, context));
        }
        sort_members(&fields);
        return fields;
    }

    // Whether the canonical form leaves the value out.
    bool is_hidden(const FieldParameter& parameter, const Json& value, const Json& definition) const {
        const std::string_view key = parameter.name;
        if (value.is_null() || (key == "doc_values" && type.type == FieldType::kText)) return true;
        if (key == "index" && type.type == FieldType::kGeoPoint) return true;
        if (key == "boost" && type.parameters == kNumberParameters) return true;
        if (key == "ignore_malformed" && (type.type == FieldType::kDate || type.type == FieldType::kIp)) {
            return value.as_bool(key) == context->settings.ignore_malformed;
        }
        if (key == "doc_values" && type.name == "wildcard") return false;
        if (key == "analyzer")
            return type.type == FieldType::kText && value.text() == "default" && !definition.find("search_analyzer");
        return parameter.fallback != "null" && value.text() == parameter.fallback;
    }

    void check_combinations(const Json& leaf) const {
        const auto is = [&](std::string_view key, std::string_view text) { return parameter_text(leaf, key) == text; };
        if (type.type == FieldType::kAlias && !leaf.find("path")) {
            mapping_error("The [path] property must be specified for field [", name, "].");
        }
        if (type.type == FieldType::kScaledFloat && !leaf.find("scaling_factor")) {
            illegal_argument("Field [scaling_factor] is required");
        }
        if (type.name == "constant_keyword" && !leaf.find("value")) {
            mapping_error("Field [", name, "] is missing required parameter [value]");
        }
        if (is("fielddata", "true") && is("index", "false")) {
            illegal_argument("Cannot enable fielddata on a [text] field that is not indexed: [", name, "]");
        }
        if (const Json* gap = leaf.find("position_increment_gap")) {
            if (gap->text().starts_with('-'))
                mapping_error("[position_increment_gap] must be positive, got [", gap->text(), "]");
            if (is("index_options", "docs") || is("index_options", "freqs")) {
                illegal_argument("Cannot set position_increment_gap on field [", name, "] without positions enabled");
            }
        }
        const std::string& locale = leaf.get("locale").text();
        const std::string& format = leaf.get("format").text();
        const bool has_names = format.find("MMM") != std::string::npos || format.find('E') != std::string::npos;
        if (has_names && !locale.empty() && !locale.starts_with("en") && locale != "ROOT") {
            unsupported("names of months and days in the locale [", locale, "]");
        }
    }

    std::string_view name;
    const NamedFieldType& type;
    int64_t depth;
    DefinitionContext* context;
};

// An analyzer is shown whenever a more specific one differs from it, and otherwise only if it is the first.
void complete_analyzers(Json* definition) {
    const std::string index = definition->find("analyzer") ? definition->get("analyzer").text() : "default";
    const std::string search = definition->find("search_analyzer") ? definition->get("search_analyzer").text() : index;
    if (definition->get("search_quote_analyzer").text() == search) definition->erase("search_quote_analyzer");
    if (search == index && !definition->find("search_quote_analyzer")) {
        definition->erase("search_analyzer");
        return;
    }
    (*definition)["analyzer"] = index;
    (*definition)["search_analyzer"] = search;
}

}  // namespace

const NamedFieldType* find_field_type(std::string_view name) {
    for (const NamedFieldType& type : kFieldTypes) {
        if (type.name == name) return &type;
    }
    if (kUnsupportedTypes.find(str_cat(" ", name, " ")) != std::string_view::npos) {
        mapping_error("Sandstore does not support the field type [", name, "]");
    }
    return nullptr;
}

const NamedFieldType& type_of_definition(const Json& canonical) {
    const Json* type = canonical.find("type");
    return *find_field_type(type != nullptr ? std::string_view(type->text()) : "object");
}

std::string_view parameter_text(const Json& canonical, std::string_view name) {
    if (const Json* value = canonical.find(name)) return value->text();
    const std::optional<FieldParameter> parameter = find_parameter(type_of_definition(canonical), name);
    return parameter ? parameter->fallback : std::string_view();
}

Json canonical_leaf(std::string_view name, const Json& definition, int64_t depth, DefinitionContext* context) {
    const std::string& type_name = definition.get("type").text();
    const NamedFieldType* type = find_field_type(type_name);
    if (type == nullptr) mapping_error("No handler for type [", type_name, "] declared on field [", name, "]");
    ++context->leaf_count;
    Json given = Json::object();
    for (const auto& [key, value] : definition.members()) {
        if (key == "type") continue;
        if (key == "fielddata_frequency_filter" || key == "contexts") unsupported("the mapping parameter [", key, "]");
        if (!find_parameter(*type, key)) {
            if (kToleratedParameters.find(str_cat(" ", key, " ")) != std::string_view::npos &&
                type->type != FieldType::kAlias)
                continue;
            mapping_error("unknown parameter [", key, "] on mapper [", name, "] of type [", type_name, "]");
        }
        if (!value.is_null()) {
            given.add(key, value);
        } else if (key != "null_value" && key != "normalizer" && key != "similarity" && key != "copy_to") {
            mapping_error("[", key, "] on mapper [", name, "] of type [", type_name, "] must not have a [null] value");
        }
    }
    if (type->type == FieldType::kText) complete_analyzers(&given);
    if (type->type == FieldType::kKnnVector) complete_vector_definition(name, &given);
    if (type->type == FieldType::kCompletion) add_completion_defaults(&given);
    if (type_name == "wildcard" && !given.find("doc_values")) given.add("doc_values", false);
    const LeafParser parser{name, *type, depth, context};
    Json leaf = Json::object({{"type", type_name}});
    for (std::string_view list = type->parameters; !list.empty() && !given.members().empty();) {
        const FieldParameter parameter = take_parameter(&list);
        const Json* value = given.find(parameter.name);
        if (value == nullptr) continue;
        Json converted = parser.convert(parameter, *value);
        if (!parser.is_hidden(parameter, converted, given)) leaf.add(std::string(parameter.name), std::move(converted));
    }
    parser.check_combinations(leaf);
    return leaf;
}

// An updatable parameter that the update omits returns to its default. Multi-fields stay.
void merge_leaf(const std::string& path, Json* field, Json update, MergeMode mode) {
    const NamedFieldType& type = type_of_definition(*field);
    Json merged = Json::object({{"type", type.name}});
    std::string conflicts;
    for (std::string_view list = type.parameters; !list.empty();) {
        const FieldParameter parameter = take_parameter(&list);
        const std::string_view key = parameter.name;
        if (key == "fields" && field->find(key)) {
            merge_properties(path, field->find(key), update.get(key), mode);
            update[key] = field->get(key);
        }
        const Json* before = field->find(key);
        const Json* after = update.find(key);
        if (after != nullptr) merged.add(std::string(key), *after);
        const std::string from = before != nullptr ? java_preview(*before) : std::string(parameter.fallback);
        const std::string to = after != nullptr ? java_preview(*after) : std::string(parameter.fallback);
        if (from == to) continue;
        if (key == "fielddata" && to == "true") {
            unsupported("enabling [fielddata] on the existing field [", path,
                        "]; use a keyword multi-field, or set it when you create the index");
        }
        if (parameter.is_updatable || (key == "norms" && to == "false")) continue;
        str_append(&conflicts, "\n\tCannot update parameter [", key, "] from [", from, "] to [", to, "]");
    }
    if (!conflicts.empty()) illegal_argument("Mapper for [", path, "] conflicts with existing mapper:", conflicts);
    *field = std::move(merged);
}

}  // namespace sandstore::search

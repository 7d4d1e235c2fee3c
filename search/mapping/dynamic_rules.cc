#include "search/mapping/dynamic_rules.h"

#include <algorithm>
#include <set>

#include "search/mapping/definition.h"

namespace sandstore::search {
namespace {

constexpr size_t kDynamicTemplatesMax = 1000;
constexpr size_t kTemplateRegexesMax = 256;   // Each may take megabytes.
constexpr size_t kFilledBytesMax = 64 << 10;  // Of the placeholders' values in one definition.
constexpr std::string_view kTemplatePatterns[] = {"match", "path_match", "unmatch", "path_unmatch"};
constexpr std::string_view kDynamicKinds[] = {"object", "string", "long", "double", "boolean", "date", "binary", "*"};

Json canonical_template(const Json& given) {
    Json result = Json::object();
    for (const std::string_view key : kTemplatePatterns) {
        if (const Json* pattern = given.find(key)) result.add(std::string(key), pattern->as_string(key));
    }
    for (const Json::Member& member : given.as_object("dynamic_templates")) {
        const std::string& key = member.key;
        if (!result.find(key) && key != "match_mapping_type" && key != "match_pattern" && key != "mapping") {
            illegal_argument("Illegal dynamic template parameter: [", key, "]");
        }
    }
    const bool has_pattern = result.find("match") || result.find("path_match");
    const std::string& kind = given.get("match_mapping_type").text();
    if (!has_pattern && kind.empty()) {
        mapping_error("template must have match, path_match or match_mapping_type set ", java_preview(given));
    }
    if (!given.get("mapping").is_object()) mapping_error("template must have mapping set");
    if (!kind.empty() &&
        std::find(std::begin(kDynamicKinds), std::end(kDynamicKinds), kind) == std::end(kDynamicKinds)) {
        illegal_argument("No field type matched on [", kind,
                         "], possible values are [object, string, long, double, boolean, date, binary]");
    }
    const std::string& syntax = given.get("match_pattern").text();
    if (!syntax.empty() && syntax != "simple" && syntax != "regex") {
        illegal_argument("No matching pattern matched on [", syntax, "]");
    }
    if (!kind.empty() && (kind != "*" || !has_pattern)) result.add("match_mapping_type", kind);
    if (syntax == "regex") result.add("match_pattern", syntax);
    sort_members(&result.add("mapping", given.get("mapping")));
    return result;
}

std::string fill_placeholders(std::string_view text, std::string_view name, std::string_view type, size_t* bytes) {
    const std::pair<std::string_view, std::string_view> values[] = {
        {"{name}", name}, {"{dynamic_type}", type}, {"{dynamicType}", type}};
    std::string filled;
    while (!text.empty()) {
        const auto* found = std::find_if(std::begin(values), std::end(values),
                                         [&](const auto& value) { return text.starts_with(value.first); });
        const bool is_plain = found == std::end(values);
        *bytes += is_plain ? 0 : found->second.size();
        if (*bytes > kFilledBytesMax) mapping_error("the dynamic template for [", name, "] has too many placeholders");
        filled += is_plain ? text.substr(0, 1) : found->second;
        text.remove_prefix(is_plain ? 1 : found->first.size());
    }
    return filled;
}

void fill_definition(Json* value, std::string_view name, std::string_view type, size_t* bytes) {
    if (value->is_string()) *value = fill_placeholders(value->text(), name, type, bytes);
    for (Json& item : value->items()) fill_definition(&item, name, type, bytes);
    std::set<std::string_view> keys;
    for (Json::Member& member : value->members()) {
        member.key = fill_placeholders(member.key, name, type, bytes);
        if (!keys.insert(member.key).second)
            mapping_error("the dynamic template for [", name, "] repeats the key [", member.key, "]");
        fill_definition(&member.value, name, type, bytes);
    }
}

std::string_view default_type(const DynamicRules::Kind& kind) {
    if (kind.name == "string") return "text";
    return kind.name == "double" ? "float" : kind.name;
}

void add_detected_format(const DynamicRules::Kind& kind, Json* definition) {
    if (kind.date_format == nullptr || definition->get("type").text() != "date" || definition->find("format")) return;
    const std::string& pattern = kind.date_format->pattern();
    if (pattern == DateFormat::kDefault) return;
    definition->add("format", pattern);
    if (!definition->find("print_format")) definition->add("print_format", pattern.substr(0, pattern.find("||")));
}

}  // namespace

Json canonical_dynamic_templates(const Json& templates) {
    if (!templates.is_array()) mapping_error("Dynamic template syntax error. An array of named objects is expected.");
    if (templates.items().size() > kDynamicTemplatesMax) {
        unsupported("more than ", kDynamicTemplatesMax, " dynamic templates");
    }
    Json result = Json::array();
    for (const Json& entry : templates.items()) {
        if (entry.members().size() != 1) mapping_error("A dynamic template must be defined with a name");
        result.push(Json()).add(entry.members()[0].key, canonical_template(entry.members()[0].value));
    }
    return result;
}

DynamicRules::DynamicRules(const Json& mapping, AnalysisVersion version)
    : detects_numbers_(mapping.get("numeric_detection").text() == "true") {
    if (mapping.get("date_detection").text() != "false") {
        static const std::vector<DateFormat> defaults = {DateFormat(),
                                                         DateFormat("yyyy/MM/dd HH:mm:ss||yyyy/MM/dd||epoch_millis")};
        if (!mapping.find("dynamic_date_formats")) date_formats_ = defaults;
        for (const Json& format : mapping.get("dynamic_date_formats").items())
            date_formats_.emplace_back(format.text());
    }
    size_t regexes = 0;
    for (const Json& entry : mapping.get("dynamic_templates").items()) {
        const Json& given = entry.members()[0].value;
        Template& made = templates_.emplace_back();
        made.mapping = given.get("mapping");
        if (given.get("match_mapping_type").text() != "*") made.kind = given.get("match_mapping_type").text();
        for (const std::string_view key : kTemplatePatterns) {
            if (!given.find(key)) continue;
            Pattern& pattern = made.patterns.emplace_back();
            pattern.is_of_path = key.starts_with("path_");
            pattern.must_match = !key.ends_with("unmatch");
            pattern.text = given.get(key).text();
            if (!given.find("match_pattern")) continue;
            if (++regexes > kTemplateRegexesMax)
                unsupported("more than ", kTemplateRegexesMax, " regular expressions in dynamic templates");
            pattern.regex.emplace(pattern.text, "", version);
        }
    }
}

DynamicRules::Kind DynamicRules::kind_of(const Json& value) const {
    if (value.is_object()) return {"object"};
    if (value.is_bool()) return {"boolean"};
    if (value.is_number()) return {value.is_integer() ? "long" : "double"};
    if (parse_double(value.text())) {
        if (!detects_numbers_) return {"string"};
        return {parse_int64(value.text()) ? "long" : "double"};
    }
    for (const DateFormat& format : date_formats_) {
        if (format.try_parse(value.text())) return {"date", &format};
    }
    return {"string"};
}

Json DynamicRules::from_template(const std::string& path, const Kind& kind) const {
    const std::string_view name = std::string_view(path).substr(path.rfind('.') + 1);
    AnalysisWork work;
    const auto holds = [&](const Pattern& pattern) {
        const std::string_view text = pattern.is_of_path ? path : name;
        return (pattern.regex ? pattern.regex->matches(text, &work) : matches_pattern(pattern.text, text)) ==
               pattern.must_match;
    };
    for (const Template& candidate : templates_) {
        if (!candidate.kind.empty() && candidate.kind != kind.name) continue;
        if (!std::all_of(candidate.patterns.begin(), candidate.patterns.end(), holds)) continue;
        Json definition = candidate.mapping;
        size_t filled_bytes = 0;
        fill_definition(&definition, name, default_type(kind), &filled_bytes);
        if (!definition.find("type")) definition.add("type", default_type(kind));
        const std::string& type = definition.get("type").text();
        if (!find_field_type(type)) mapping_error("failed to find type parsed [", type, "] for [", name, "]");
        add_detected_format(kind, &definition);
        return definition;
    }
    return {};
}

Json DynamicRules::default_definition(const Kind& kind) {
    Json definition = Json::object({{"type", default_type(kind)}});
    if (kind.name == "string")
        definition["fields"]["keyword"] = Json::object({{"type", "keyword"}, {"ignore_above", 256}});
    add_detected_format(kind, &definition);
    return definition;
}

}  // namespace sandstore::search

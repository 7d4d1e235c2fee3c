// The canonical form of objects and of the mapping's root.
#include "search/mapping/definition.h"

#include <algorithm>

#include "search/analysis/unicode.h"
#include "search/time/date_format.h"

namespace sandstore::search {
namespace {

constexpr size_t kPreviewBytesMax = 4096;
constexpr size_t kFieldPathBytesMax = 8192;  // Every field below an object repeats its path.
constexpr size_t kDynamicDateFormatsMax = 64;

void append_preview(const Json& value, std::string* out) {
    if (value.is_null()) {
        *out += "null";
    } else if (value.is_number() && !value.is_integer()) {
        *out += java_text(parse_double(value.text()).value_or(0));
    } else if (value.is_scalar()) {
        *out += utf16_prefix(value.text(), kPreviewBytesMax);
    } else {
        *out += value.is_array() ? '[' : '{';
        const size_t count = value.items().size() + value.members().size();
        for (size_t at = 0; at < count && out->size() < kPreviewBytesMax; ++at) {
            if (at > 0) *out += ", ";
            if (value.is_object()) str_append(out, utf16_prefix(value.members()[at].key, kPreviewBytesMax), "=");
            append_preview(value.is_array() ? value.items()[at] : value.members()[at].value, out);
        }
        *out += value.is_array() ? ']' : '}';
    }
}

// `known` has each key between spaces.
void refuse_unknown_parameters(const Json& definition, std::string_view known, std::string_view owner) {
    std::string unknown;
    for (const auto& [key, value] : definition.members()) {
        if (known.find(str_cat(" ", key, " ")) != std::string_view::npos || unknown.size() > kPreviewBytesMax) continue;
        str_append(&unknown, " [", key, " : ", java_preview(value), "]");
    }
    if (!unknown.empty()) mapping_error(owner, " has unsupported parameters: ", unknown);
}

void add_dynamic(const Json& definition, Json* out) {
    const Json* value = definition.find("dynamic");
    if (value == nullptr) return;
    const std::string& text = value->text();
    if (text != "true" && text != "false" && text != "strict" && text != "strict_allow_templates") {
        illegal_argument("Could not convert [dynamic.dynamic] to boolean");
    }
    out->add("dynamic", text);
}

void add_flag_unless(const Json& definition, const char* key, bool fallback, Json* out) {
    const Json* value = definition.find(key);
    if (value != nullptr && value->as_bool(key) != fallback) out->add(key, !fallback);
}

Json canonical_properties(const std::string& parent, const Json& properties, int64_t depth,
                          DefinitionContext* context) {
    Json fields = Json::object();
    if (properties.is_null() || (properties.is_array() && properties.items().empty())) return fields;
    if (!properties.is_object()) fail(400, "parse_exception", "properties must be a map type");
    for (const auto& [key, definition] : properties.members()) {
        if (!definition.is_object()) {
            mapping_error("Expected map for property [fields] on field [", key, "] but got a class java.lang.String");
        }
        if (key.empty() || key.starts_with('.') || key.find("..") != std::string::npos) {
            illegal_argument("name cannot be empty string");
        }
        if (context->leaf_count > context->settings.total_fields_limit) refuse_field_count(context->settings);
        const std::vector<std::string> names = split_list(key, '.');
        if (parent.empty() && is_metadata_name(names[0]))
            mapping_error("Field [", names[0], "] is defined more than once");
        std::string path = parent;
        for (size_t at = 0; at < names.size(); ++at) {
            if (at > 0) check_object_depth(path, depth + static_cast<int64_t>(at), context->settings);
            path = child_path(path, names[at]);
        }
        Json field = canonical_field(path, definition, depth + static_cast<int64_t>(names.size()) - 1, context);
        for (size_t at = names.size() - 1; at > 0; --at) {
            Json object;
            object["properties"].add(names[at], std::move(field));
            field = std::move(object);
        }
        fields.add(names[0], std::move(field));
    }
    sort_members(&fields);
    Json merged = Json::object();
    for (auto& [name, field] : fields.members()) {
        if (merged.members().empty() || merged.members().back().key != name) {
            merged.add(name, std::move(field));
        } else {
            merge_field(child_path(parent, name), &merged.members().back().value, std::move(field),
                        MergeMode::kSameMapping);
        }
    }
    return merged;
}

// For metadata fields such as `_source`.
const Json& metadata_options(const Json& mappings, std::string_view name, std::string_view known) {
    const Json& options = mappings.get(name);
    if (!options.is_null() && !options.is_object()) mapping_error("[", name, "] must be an object");
    for (const Json::Member& member : options.members()) {
        if (known.find(str_cat(" ", member.key, " ")) == std::string_view::npos) {
            mapping_error("unknown parameter [", member.key, "] on mapper [", name, "] of type [null]");
        }
    }
    return options;
}

void add_metadata_options(const Json& mappings, Json* root) {
    const Json& field_names = metadata_options(mappings, "_field_names", " enabled ");
    if (const Json* enabled = field_names.find("enabled")) {
        if (!enabled->as_bool("enabled")) unsupported("disabling [_field_names]");
        (*root)["_field_names"].add("enabled", true);
    }
    // It only makes OpenSearch refuse documents without a timestamp, so it is checked and dropped.
    const Json& timestamp = metadata_options(mappings, "_data_stream_timestamp", " enabled timestamp_field ");
    if (const Json* enabled = timestamp.find("enabled")) enabled->as_bool("enabled");
    Json routing;
    add_flag_unless(metadata_options(mappings, "_routing", " required "), "required", false, &routing);
    if (!routing.is_null()) root->add("_routing", std::move(routing));
    const Json& given = metadata_options(mappings, "_source", " enabled includes excludes ");
    Json source;
    add_flag_unless(given, "enabled", true, &source);
    for (const std::string_view key : {"includes", "excludes"}) {
        if (given.get(key).is_null()) continue;
        for (std::string& pattern : given.get(key).as_strings(key)) source[key].push(std::move(pattern));
    }
    if (!source.is_null()) root->add("_source", std::move(source));
}

Json canonical_date_formats(const Json& given) {
    Json formats = Json::array();
    if (given.text() == "none") return formats;
    for (const std::string& format : given.as_strings("dynamic_date_formats")) {
        if (format.starts_with("epoch_")) mapping_error("Epoch [", format, "] is not supported as dynamic date format");
        if (formats.items().size() >= kDynamicDateFormatsMax) {
            unsupported("more than ", kDynamicDateFormatsMax, " dynamic date formats");
        }
        static_cast<void>(DateFormat(format));
        formats.push(format);
    }
    return formats;
}

}  // namespace

std::string java_preview(const Json& value) {
    std::string text;
    append_preview(value, &text);
    return text;
}

void sort_members(Json* object) {
    std::vector<Json::Member>& members = object->members();
    std::multimap<std::string_view, Json::Member*> by_key;
    for (Json::Member& member : members) by_key.emplace(member.key, &member);
    std::vector<Json::Member> sorted;
    sorted.reserve(members.size());
    for (const auto& entry : by_key) sorted.push_back(std::move(*entry.second));
    members = std::move(sorted);
}

bool is_metadata_name(std::string_view name) {
    static constexpr std::string_view kNames[] = {
        "_id",      "_index",       "_source",       "_routing",   "_version",     "_seq_no",
        "_ignored", "_field_names", "_primary_term", "_doc_count", "_nested_path", "_data_stream_timestamp"};
    return name.starts_with('_') && std::find(std::begin(kNames), std::end(kNames), name) != std::end(kNames);
}

std::string child_path(std::string_view parent, std::string_view name) {
    if (parent.size() + name.size() > kFieldPathBytesMax) {
        illegal_argument("the path of field [", utf16_prefix(name, 100), "] is longer than ", kFieldPathBytesMax,
                         " bytes");
    }
    return parent.empty() ? std::string(name) : str_cat(parent, ".", name);
}

void refuse_field_count(const MappingSettings& settings) {
    exceeds_mapping_limit("total fields [", settings.total_fields_limit, "] has been exceeded");
}

void check_object_depth(std::string_view path, int64_t depth, const MappingSettings& settings) {
    const int64_t limit = std::min(settings.depth_limit, kMappingDepthMax);
    if (depth >= limit) {
        exceeds_mapping_limit("mapping depth [", limit, "] has been exceeded due to object field [", path, "]");
    }
}

Json canonical_field(const std::string& path, const Json& definition, int64_t depth, DefinitionContext* context) {
    const std::string_view name = std::string_view(path).substr(path.rfind('.') + 1);
    const Json& type = definition.get("type");
    const bool is_nested = type.text() == "nested";
    if (type.is_null() && !definition.find("properties") &&
        !(definition.members().size() == 1 && definition.find("enabled"))) {
        mapping_error("No type specified for field [", name, "]");
    }
    if (!type.is_null() && !is_nested && type.text() != "object")
        return canonical_leaf(name, definition, depth, context);

    refuse_unknown_parameters(definition,
                              is_nested ? " type dynamic enabled properties include_in_parent include_in_root "
                                        : " type dynamic enabled properties ",
                              str_cat("Mapping definition for [", name, "]"));
    check_object_depth(path, depth + 1, context->settings);
    Json properties = canonical_properties(path, definition.get("properties"), depth + 1, context);
    Json object = Json::object();
    if (properties.members().empty()) ++context->leaf_count;
    if (is_nested || properties.members().empty()) object.add("type", is_nested ? "nested" : "object");
    add_flag_unless(definition, "include_in_parent", false, &object);
    add_flag_unless(definition, "include_in_root", false, &object);
    add_dynamic(definition, &object);
    add_flag_unless(definition, "enabled", true, &object);
    if (!properties.members().empty()) object.add("properties", std::move(properties));
    return object;
}

Json canonical_mapping(const Json& mappings, DefinitionContext* context) {
    if (!mappings.is_null() && !mappings.is_object()) mapping_error("malformed mapping, no root object found");
    if (mappings.find("derived")) unsupported("derived fields");
    refuse_unknown_parameters(mappings,
                              " dynamic enabled properties _meta _source _routing _field_names dynamic_templates "
                              "dynamic_date_formats date_detection numeric_detection _data_stream_timestamp ",
                              "Root mapping definition");
    Json root = Json::object();
    add_dynamic(mappings, &root);
    add_flag_unless(mappings, "enabled", true, &root);
    if (const Json& meta = mappings.get("_meta"); !meta.is_null()) {
        if (!meta.is_object()) mapping_error("[_meta] must be an object");
        if (!meta.members().empty()) root.add("_meta", meta);
    }
    add_metadata_options(mappings, &root);
    if (const Json* formats = mappings.find("dynamic_date_formats")) {
        root.add("dynamic_date_formats", canonical_date_formats(*formats));
    }
    if (const Json* templates = mappings.find("dynamic_templates")) {
        root.add("dynamic_templates", canonical_dynamic_templates(*templates));
    }
    for (const char* key : {"date_detection", "numeric_detection"}) {
        if (const Json* value = mappings.find(key)) root.add(key, value->as_bool(key));
    }
    Json properties = canonical_properties("", mappings.get("properties"), 0, context);
    if (!properties.members().empty()) root.add("properties", std::move(properties));
    return root;
}

}  // namespace sandstore::search

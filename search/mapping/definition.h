// Mappings as JSON. The canonical form is the one that GET _mapping shows: valid, with objects in place of dotted
// names, fields sorted by name, parameters in a fixed order, and no defaults.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "search/base/error.h"
#include "search/mapping/mapping.h"

namespace sandstore::search {

// Whatever index.mapping.depth.limit says, so that a mapping stays within Json::kDepthMax.
inline constexpr int64_t kMappingDepthMax = 90;
inline constexpr std::string_view kMapperParsing = "mapper_parsing_exception";

template <typename... Pieces>
[[noreturn]] void mapping_error(const Pieces&... reason) {
    fail(400, kMapperParsing, reason...);
}
[[noreturn]] void refuse_field_count(const MappingSettings& settings);
void check_object_depth(std::string_view path, int64_t depth, const MappingSettings& settings);  // The root has 0.

struct DefinitionContext {
    const AnalyzerSet& analyzers;
    const MappingSettings& settings;
    int64_t leaf_count = 0;  // So far, to stop early in a huge mapping.
};

// These throw 400 for an invalid definition. `depth` is that of the field's parent.
Json canonical_mapping(const Json& mappings, DefinitionContext* context);
Json canonical_field(const std::string& path, const Json& definition, int64_t depth, DefinitionContext* context);
Json canonical_leaf(std::string_view name, const Json& definition, int64_t depth, DefinitionContext* context);
Json canonical_dynamic_templates(const Json& templates);

enum class MergeMode : uint8_t {
    kUpdate,        // PUT _mapping.
    kSameMapping,   // Two definitions of one object, as from "a" and "a.b". Either may make it nested.
    kKeepExisting,  // No conflicts: a field that exists stays as it is.
};

// These merge canonical forms, and throw 400 for a conflict. `requested` is the update before it was made canonical.
void merge_mapping(Json* mapping, Json update, const Json& requested, MergeMode mode);
void merge_field(const std::string& path, Json* field, Json update, MergeMode mode);
void merge_leaf(const std::string& path, Json* field, Json update, MergeMode mode);
void merge_properties(std::string_view parent, Json* properties, Json update, MergeMode mode);

struct NamedFieldType {
    std::string_view name;
    FieldType type;
    // In canonical order, separated by spaces. "name=value" sets a default that differs from the usual one.
    std::string_view parameters;
};
const NamedFieldType* find_field_type(std::string_view name);  // Null if unknown.
const NamedFieldType& type_of_definition(const Json& canonical);
// The value of a parameter in a canonical definition, or its default, as text. Empty if the type lacks it.
std::string_view parameter_text(const Json& canonical, std::string_view name);

const Json& without_type_name(const Json& mappings);  // Unwraps {"_doc": ...}.
void sort_members(Json* object);
bool is_metadata_name(std::string_view name);
std::string child_path(std::string_view parent, std::string_view name);  // Throws 400 if it is too long.
std::string java_preview(const Json& value);  // As Java prints maps and lists, for messages. Long values are cut.

}  // namespace sandstore::search

// The inside of a Mapping: a tree of fields, built from the canonical JSON.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "search/mapping/dynamic_rules.h"
#include "search/mapping/mapping.h"

namespace sandstore::search {

inline constexpr std::string_view kIgnoredField = "_ignored";
inline constexpr std::string_view kRoutingField = "_routing";

struct FieldNode : Field {
    enum class Dynamic : uint8_t { kTrue, kFalse, kStrict, kStrictAllowTemplates };

    std::string_view name() const { return std::string_view(path).substr(path.rfind('.') + 1); }
    const FieldNode* child(std::string_view child_name) const {
        const auto found = children.find(child_name);
        return found == children.end() ? nullptr : found->second;
    }

    uint32_t number = 0;            // Its place in the FieldNodes.
    int64_t depth = 0;              // 0 for the root.
    bool is_constant = false;       // A constant_keyword. `null_value` has its value.
    bool has_bounded_terms = true;  // Analyzer::has_bounded_output()
    std::unique_ptr<const Analyzer> own_search_analyzer;

    // Of objects. `dynamic` is inherited.
    Dynamic dynamic = Dynamic::kTrue;
    bool is_enabled = true;
    bool is_included_in_parent = false;
    bool is_included_in_root = false;
    std::unordered_map<std::string_view, const FieldNode*> children;  // Only for look-ups, never iterated.
};

using FieldNodes = std::vector<std::unique_ptr<FieldNode>>;

struct MappingTree {
    // `canonical` is from canonical_mapping(). Throws 400 if its fields do not fit together.
    MappingTree(Json canonical, std::shared_ptr<const AnalyzerSet> analyzer_set, const MappingSettings& limits);

    void check_limits() const;
    // Adds the nodes of a field and of all below it to `storage`, and returns the first. `parent` does not change.
    FieldNode* build(const FieldNode& parent, std::string_view name, const Json& definition, FieldNodes* storage) const;
    const FieldNode& root() const { return *nodes.front(); }
    const FieldNode* at(std::string_view path) const;

    Json json;
    std::shared_ptr<const AnalyzerSet> analyzers;
    MappingSettings settings;
    DynamicRules dynamic_rules;
    SourceOptions source_options;

    FieldNodes nodes;
    std::map<std::string_view, FieldNode*> by_path;  // Without the root and the metadata fields.
    std::vector<const Field*> fields;                // The same.
    std::vector<const FieldNode*> constants;
    const FieldNode* routing = nullptr;
    const FieldNode* ignored = nullptr;
    const FieldNode* field_names = nullptr;
    const FieldNode* nested_path = nullptr;

 private:
    void add_children(FieldNode* node, const Json& definition, FieldNodes* storage) const;
    const FieldNode* add_metadata_field(std::string_view name);
    void link_alias(FieldNode* alias) const;
    void link_copies(const FieldNode& source) const;
};

}  // namespace sandstore::search

#include "search/mapping/tree.h"

#include <algorithm>

#include "search/analysis/unicode.h"
#include "search/mapping/definition.h"

namespace sandstore::search {
namespace {

void read_analyzers(const Json& definition, const AnalyzerSet& analyzers, FieldNode* node) {
    const auto named = [&](std::string_view key, const Analyzer* fallback) {
        return definition.find(key) ? analyzers.find(definition.get(key).text()) : fallback;
    };
    if (node->type == FieldType::kKeyword) {
        node->has_normalizer = definition.find("normalizer") != nullptr;
        node->analyzer = node->has_normalizer ? analyzers.find_normalizer(definition.get("normalizer").text())
                                              : AnalyzerSet::built_in()->find("keyword");
        node->search_analyzer = node->analyzer;
        if (definition.find("split_queries_on_whitespace")) {
            Analyzer::Chain chain = node->analyzer->chain();
            chain.tokenizer = AnalyzerSet::built_in()->find("whitespace")->chain().tokenizer;
            node->own_search_analyzer = std::make_unique<Analyzer>(std::move(chain));
            node->search_analyzer = node->own_search_analyzer.get();
        }
        node->search_quote_analyzer = node->search_analyzer;
        return;
    }
    const auto default_or = [&](std::string_view name, const Analyzer* fallback) {
        return !definition.find("analyzer") && analyzers.find(name) ? analyzers.find(name) : fallback;
    };
    node->analyzer = named("analyzer", analyzers.find("default"));
    node->search_analyzer = named("search_analyzer", default_or("default_search", node->analyzer));
    node->search_quote_analyzer =
        named("search_quote_analyzer", default_or("default_search_quoted", node->search_analyzer));
    node->has_bounded_terms = node->analyzer->has_bounded_output();
    const Json* gap = definition.find("position_increment_gap");
    node->position_gap =
        gap != nullptr ? static_cast<uint32_t>(gap->as_int32("gap")) : node->analyzer->chain().position_gap;
}

void read_leaf_parameters(const Json& definition, const MappingTree& tree, FieldNode* node) {
    const auto flag = [&](std::string_view key, bool fallback) {
        const std::string_view text = parameter_text(definition, key);
        return text == "true" || (text != "false" && fallback);
    };
    node->is_indexed = flag("index", node->type != FieldType::kBinary);
    node->has_doc_values = flag("doc_values", true) || definition.find("fielddata");
    node->is_stored = definition.find("store") != nullptr;
    node->is_constant = node->type_name == "constant_keyword";
    node->null_value = definition.get(node->is_constant ? "value" : "null_value");
    if (const Json* boost = definition.find("boost")) node->boost = static_cast<float>(boost->as_double("boost"));
    for (const Json& target : definition.get("copy_to").items()) node->copy_to.push_back(target.text());
    if (node->is_string()) {
        node->has_norms = flag("norms", false);
        const std::string_view options = parameter_text(definition, "index_options");
        if (node->type == FieldType::kText && options != "docs") node->postings = IndexedField::Postings::kPositions;
        node->has_offsets =
            options == "offsets" || definition.get("term_vector").text().find("offsets") != std::string::npos;
        if (options == "freqs") node->postings = IndexedField::Postings::kFrequencies;
        // The types without index_options give every match the same score.
        node->has_boolean_similarity = options.empty() || definition.get("similarity").text() == "boolean";
        if (const Json* limit = definition.find("ignore_above")) {
            node->ignore_above = static_cast<uint32_t>(std::max(limit->as_int32("ignore_above"), 0));
        }
        return read_analyzers(definition, *tree.analyzers, node);
    }
    if (node->type == FieldType::kCompletion) return read_analyzers(definition, *tree.analyzers, node);
    if (node->type == FieldType::kKnnVector) {
        node->vector = VectorOptions::of(definition, tree.settings.vector_space);
        if (!tree.settings.has_vector_codes) node->vector.metric = CodeMetric::kNone;
        return;
    }
    node->ignores_malformed =
        node->type != FieldType::kBoolean && flag("ignore_malformed", tree.settings.ignore_malformed);
    node->coerces = flag("coerce", tree.settings.coerce);
    if (const Json* factor = definition.find("scaling_factor"))
        node->scaling_factor = factor->as_double("scaling_factor");
    node->has_nanos = node->type_name == "date_nanos";
    if (node->type == FieldType::kDate || node->type_name == "date_range") {
        static const auto default_format = std::make_shared<const DateFormat>();
        const auto format = [&](std::string_view key, const std::shared_ptr<const DateFormat>& fallback) {
            return definition.find(key) ? std::make_shared<const DateFormat>(definition.get(key).text()) : fallback;
        };
        node->date_format = format("format", default_format);
        node->print_format = format("print_format", node->date_format);
    }
    if (node->type == FieldType::kRange) {
        node->ignores_malformed = false;
        auto element = std::make_shared<Field>(static_cast<const Field&>(*node));
        element->type_name = node->type_name.substr(0, node->type_name.find('_'));
        element->type = find_field_type(element->type_name)->type;
        node->range_element = std::move(element);
    }
}

std::string scope_name(const Field* scope) {
    return scope != nullptr ? scope->path : "null";
}

}  // namespace

MappingTree::MappingTree(Json canonical, std::shared_ptr<const AnalyzerSet> analyzer_set, const MappingSettings& limits)
    : json(std::move(canonical)),
      analyzers(std::move(analyzer_set)),
      settings(limits),
      dynamic_rules(json, analyzers->limits().version) {
    const Json& source = json.get("_source");
    source_options.is_enabled = !source.find("enabled");
    for (const Json& pattern : source.get("includes").items()) source_options.includes.push_back(pattern.text());
    for (const Json& pattern : source.get("excludes").items()) source_options.excludes.push_back(pattern.text());

    add_children(nodes.emplace_back(std::make_unique<FieldNode>()).get(), json, &nodes);
    for (size_t at = 1; at < nodes.size(); ++at) by_path.emplace(nodes[at]->path, nodes[at].get());
    for (const auto& [path, node] : by_path) {
        fields.push_back(node);
        if (node->is_constant) constants.push_back(node);
        if (node->type == FieldType::kAlias) link_alias(node);
        link_copies(*node);
    }
    for (const auto& node : nodes) {  // Parents come first.
        for (const Field* multi : node->multi_fields) by_path.at(multi->path)->source_paths = node->source_paths;
    }
    routing = add_metadata_field(kRoutingField);
    ignored = add_metadata_field(kIgnoredField);
    field_names = add_metadata_field(kFieldNamesField);
    nested_path = add_metadata_field(kNestedPathField);
}

const FieldNode* MappingTree::add_metadata_field(std::string_view name) {
    FieldNode* node = build(root(), name, Json::object({{"type", "keyword"}, {"doc_values", false}}), &nodes);
    node->is_metadata = true;
    node->source_paths.clear();
    return node;
}

FieldNode* MappingTree::build(const FieldNode& parent, std::string_view name, const Json& definition,
                              FieldNodes* storage) const {
    FieldNode* node = storage->emplace_back(std::make_unique<FieldNode>()).get();
    const NamedFieldType& type = type_of_definition(definition);
    node->number = static_cast<uint32_t>(storage->size() - 1);
    node->path = child_path(parent.path, name);
    node->type = type.type;
    node->type_name = type.name;
    node->depth = parent.depth + 1;
    node->dynamic = parent.dynamic;
    node->is_multi_field = !parent.is_object();
    node->nested_scope = parent.type == FieldType::kNested ? &parent : parent.nested_scope;
    node->nested_level = parent.nested_level + (node->type == FieldType::kNested ? 1 : 0);
    node->is_included_in_parent = definition.get("include_in_parent").text() == "true";
    node->is_included_in_root = definition.get("include_in_root").text() == "true";
    for (const auto& [key, value] : definition.members()) {
        if (key != "properties") node->definition.add(key, value);
    }
    if (!node->is_object()) {
        node->source_paths = {node->path};
        read_leaf_parameters(definition, *this, node);
    }
    add_children(node, definition, storage);
    return node;
}

void MappingTree::add_children(FieldNode* node, const Json& definition, FieldNodes* storage) const {
    static constexpr std::string_view kModes[] = {"true", "false", "strict", "strict_allow_templates"};
    if (const Json* mode = definition.find("dynamic")) {
        node->dynamic = static_cast<FieldNode::Dynamic>(std::find(kModes, std::end(kModes), mode->text()) - kModes);
    }
    node->is_enabled = !definition.find("enabled");
    for (const auto& [name, child] : definition.get("properties").members()) {
        const FieldNode* built = build(*node, name, child, storage);
        node->children.emplace(built->name(), built);
    }
    for (const auto& [name, child] : definition.get("fields").members()) {
        node->multi_fields.push_back(build(*node, name, child, storage));
    }
}

const FieldNode* MappingTree::at(std::string_view path) const {
    const auto found = by_path.find(path);
    return found == by_path.end() ? nullptr : found->second;
}

void MappingTree::link_alias(FieldNode* alias) const {
    const std::string& path = alias->definition.get("path").text();
    const FieldNode* target = at(path);
    const std::string invalid =
        str_cat("Invalid [path] value [", path, "] for field alias [", alias->path, "]: an alias ");
    if (target == alias) mapping_error(invalid, "cannot refer to itself.");
    if (target == nullptr || target->is_object())
        mapping_error(invalid, "must refer to an existing field in the mappings.");
    if (target->type == FieldType::kAlias) mapping_error(invalid, "cannot refer to another alias.");
    if (target->nested_scope != alias->nested_scope)
        illegal_argument(invalid, "must have the same nested scope as its target.");
    alias->alias_target = target;
}

void MappingTree::link_copies(const FieldNode& source) const {
    for (const std::string& path : source.copy_to) {
        if (source.is_multi_field)
            illegal_argument("[copy_to] may not be used to copy from a multi-field: [", source.path, "]");
        const FieldNode* scope = nullptr;
        for (size_t dot = path.find('.'); dot != std::string::npos; dot = path.find('.', dot + 1)) {
            const FieldNode* above = at(std::string_view(path).substr(0, dot));
            if (above == nullptr) break;
            if (!above->is_object())
                illegal_argument("[copy_to] may not be used to copy to a multi-field: [", path, "]");
            if (above->type == FieldType::kNested) scope = above;
        }
        const Field* around = source.nested_scope;
        while (around != scope && around != nullptr) around = around->nested_scope;
        if (around != scope) {
            illegal_argument(
                "Illegal combination of [copy_to] and [nested] mappings: [copy_to] may only copy data to the "
                "current nested document or any of its parents, however one [copy_to] directive is trying "
                "to copy data from nested object [",
                scope_name(source.nested_scope), "] to [", scope_name(scope), "]");
        }
        const auto target = by_path.find(path);
        if (target == by_path.end()) continue;
        if (target->second->is_object())
            illegal_argument("Cannot copy to field [", path, "] since it is mapped as an object");
        target->second->source_paths.push_back(source.path);
    }
}

void MappingTree::check_limits() const {
    if (static_cast<int64_t>(by_path.size()) > settings.total_fields_limit) refuse_field_count(settings);
    int64_t nested_count = 0;
    for (const auto& [path, node] : by_path) {
        if (node->is_object()) check_object_depth(path, node->depth, settings);
        if (node->type == FieldType::kNested && ++nested_count > settings.nested_fields_limit) {
            exceeds_mapping_limit("nested fields [", settings.nested_fields_limit, "] has been exceeded");
        }
        if (static_cast<int64_t>(utf16_length(node->name())) > settings.field_name_length_limit) {
            illegal_argument("Field name [", node->name(), "] is longer than the limit of [",
                             settings.field_name_length_limit, "] characters");
        }
    }
}

}  // namespace sandstore::search

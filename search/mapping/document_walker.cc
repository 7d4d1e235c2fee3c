#include "search/mapping/document_walker.h"

#include <utility>

#include "search/mapping/definition.h"
#include "search/mapping/field_values.h"

namespace sandstore::search {
namespace {

constexpr size_t kCopiedValuesMax = size_t{4} << 20;

[[noreturn]] void refuse_document(std::string cause) {
    throw Error(Error(400, std::string(kMapperParsing), "failed to parse")
                    .caused_by(Error(400, "illegal_argument_exception", std::move(cause))));
}

[[noreturn]] void refuse_strictly(const FieldNode& object, std::string_view name) {
    fail(400, "strict_dynamic_mapping_exception", "mapping set to ",
         object.dynamic == FieldNode::Dynamic::kStrict ? "strict" : "strict_allow_templates",
         ", dynamic introduction of [", name, "] within [", object.path.empty() ? "_doc" : object.path,
         "] is not allowed");
}

[[noreturn]] void refuse_metadata(std::string_view name, const Json& value, std::string_view id) {
    if (name == "_doc_count") unsupported("the [_doc_count] field");
    const std::string type(kMapperParsing);
    throw Error(Error(400, type,
                      str_cat("failed to parse field [", name, "] of type [", name, "] in document with id '", id,
                              "'. Preview of field's value: '", java_preview(value), "'"))
                    .caused_by(Error(400, type,
                                     str_cat("Field [", name,
                                             "] is a metadata field and cannot be added inside a document. Use the "
                                             "index API request parameters."))));
}

// Whether the value gives a field a type: null and empty arrays do not.
bool has_typed_value(const Json& value) {
    for (const Json& item : value.items()) {
        if (has_typed_value(item)) return true;
    }
    return !value.is_null() && !value.is_array();
}

}  // namespace

DocumentWalker::DocumentWalker(const MappingTree& tree, IndexedDocument* out, std::string_view id,
                               DocumentMemory* memory)
    : tree_(tree), is_checking_(out == nullptr), id_(id), values_(tree, out, memory) {}

void DocumentWalker::walk(const Json& source, std::string_view routing) {
    if (is_checking_ && !source.is_object()) refuse_document("Malformed content, must start with an object");
    if (tree_.root().is_enabled) walk_members(tree_.root(), source);
    values_.finish(routing);
}

void DocumentWalker::walk_members(const FieldNode& object, const Json& value) {
    for (const auto& [key, child_value] : value.members()) {
        try {
            if (const FieldNode* child = object.child(key)) {
                walk_field(*child, child_value, false);
            } else {
                walk_dotted(object, key, child_value);
            }
        } catch (const Error&) {
            if (is_checking_) throw;
            is_copying_ = false;
        }
    }
}

void DocumentWalker::walk_dotted(const FieldNode& object, std::string_view key, const Json& value) {
    if (key.empty()) refuse_document("field name cannot be an empty string");
    std::string_view rest = key.substr(0, key.find_last_not_of('.') + 1);
    if (rest.empty()) refuse_document("field name cannot contain only the character [.]");
    if (rest.starts_with('.') || rest.find("..") != std::string_view::npos) {
        refuse_document(
            str_cat("object field starting or ending with a [.] makes object resolution ambiguous: [", key, "]"));
    }
    const FieldNode* parent = &object;
    for (size_t dot = rest.find('.'); dot != std::string_view::npos; dot = rest.find('.')) {
        const std::string_view name = rest.substr(0, dot);
        rest.remove_prefix(dot + 1);
        const bool is_metadata = parent->depth == 0 && is_metadata_name(name);
        const FieldNode* next = parent->child(name);
        if (next == nullptr && !is_metadata) {
            if (!is_checking_) return;
            if (!has_typed_value(value) && parent->dynamic == FieldNode::Dynamic::kTrue) return;
            next = dynamic_child(*parent, name, Json::object());
            if (next == nullptr) return;
        }
        if (is_metadata || !next->is_object()) {
            mapping_error("Could not dynamically add mapping for field [", key, "]. Existing mapping for [",
                          child_path(parent->path, name), "] must be of type object but found [",
                          is_metadata ? name : next->type_name, "].");
        }
        if (next->type == FieldType::kNested && !is_copying_) {
            mapping_error("Cannot add a value for field [", key,
                          "] since one of the intermediate objects is mapped as a nested object: [", next->path, "]");
        }
        if (!next->is_enabled) return;
        parent = next;
    }
    walk_child(*parent, rest, value);
}

void DocumentWalker::walk_child(const FieldNode& object, std::string_view name, const Json& value) {
    if (const FieldNode* child = object.child(name)) return walk_field(*child, value, false);
    if (!is_checking_) return;
    if (object.depth == 0 && is_metadata_name(name)) refuse_metadata(name, value, id_);
    if (object.dynamic == FieldNode::Dynamic::kStrict) refuse_strictly(object, name);
    if (object.dynamic == FieldNode::Dynamic::kFalse) return;
    // An array of numbers is one value if a template makes the field a point or a vector.
    if (is_coordinate_array(value)) {
        const Json definition = tree_.dynamic_rules.from_template(child_path(object.path, name), {"object"});
        if (definition.get("type").text() == "geo_point" || definition.get("type").text() == "knn_vector") {
            return walk_field(*dynamic_child(object, name, Json::object()), value, false);
        }
    }
    walk_unmapped(object, name, value);
}

void DocumentWalker::walk_unmapped(const FieldNode& object, std::string_view name, const Json& value) {
    for (const Json& item : value.items()) walk_unmapped(object, name, item);
    if (value.is_array() || value.is_null()) return;
    walk_field(*dynamic_child(object, name, value), value, false);
}

void DocumentWalker::walk_field(const FieldNode& field, const Json& value, bool is_in_array) {
    if (!field.is_enabled) return;
    if (is_list_of_values(field, value)) {
        for (const Json& item : value.items()) walk_field(field, item, true);
        return;
    }
    if (field.is_object()) {
        if (value.is_scalar()) {
            mapping_error("object mapping for [", field.path, "] tried to parse field [",
                          is_in_array ? "null" : field.name(), "] as object, but found a concrete value");
        }
        if (field.type != FieldType::kNested || !value.is_object()) return walk_members(field, value);
        if (is_checking_ && ++nested_count_ > tree_.settings.nested_objects_limit) {
            mapping_error(
                "The number of nested documents has exceeded the allowed limit of [",
                tree_.settings.nested_objects_limit,
                "]. This limit can be set by changing the [index.mapping.nested_objects.limit] index level setting.");
        }
        values_.begin_object(field);
        walk_members(field, value);
        return values_.end_object();
    }
    if (field.type == FieldType::kAlias) {
        refuse_document(str_cat("Cannot ", is_copying_ ? "copy" : "write", " to a field alias [", field.path, "]."));
    }
    values_.add(field, value, id_);
    if (field.copy_to.empty() || is_copying_) return;  // Copies are not copied again.
    copy_count_ += field.copy_to.size();
    if (copy_count_ > kCopiedValuesMax) {
        illegal_argument("[copy_to] would copy more than ", kCopiedValuesMax, " values of one document");
    }
    is_copying_ = true;
    for (const std::string& target : field.copy_to) walk_dotted(tree_.root(), target, value);
    is_copying_ = false;
}

// Null if the object ignores unknown fields. As in OpenSearch, all values of a new field must lead to the same type.
const FieldNode* DocumentWalker::dynamic_child(const FieldNode& object, std::string_view name, const Json& value) {
    if (object.dynamic == FieldNode::Dynamic::kStrict) refuse_strictly(object, name);
    if (object.dynamic == FieldNode::Dynamic::kFalse) return nullptr;
    const DynamicRules::Kind kind = tree_.dynamic_rules.kind_of(value);
    const std::string path = child_path(object.path, name);
    const auto known = added_.find(path);
    if (known != added_.end() && known->second.kind == kind.name) return known->second.node;

    Json definition = tree_.dynamic_rules.from_template(path, kind);
    if (definition.is_null()) {
        if (object.dynamic == FieldNode::Dynamic::kStrictAllowTemplates) refuse_strictly(object, name);
        definition = DynamicRules::default_definition(kind);
    }
    DefinitionContext context{*tree_.analyzers, tree_.settings};
    definition = canonical_field(path, definition, object.depth, &context);
    if (known != added_.end()) {
        merge_field(path, &known->second.definition, std::move(definition), MergeMode::kUpdate);
        return known->second.node;
    }
    const FieldNode* node = tree_.build(object, name, definition, &added_nodes_);
    if (static_cast<int64_t>(tree_.fields.size() + added_nodes_.size()) > tree_.settings.total_fields_limit) {
        refuse_field_count(tree_.settings);
    }
    added_.emplace(path, Added{node, kind.name, std::move(definition)});
    return node;
}

Json DocumentWalker::new_fields() const {
    Json mapping;
    Json& properties = mapping["properties"];
    for (const auto& [path, added] : added_) properties.add(path, added.definition);
    return mapping;
}

}  // namespace sandstore::search

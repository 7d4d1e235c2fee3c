// Walks a document along the mapping, either to check it or to index it. Both take the same path, so whatever passes
// the check is indexed.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "search/mapping/tree.h"

namespace sandstore::search {

// Turns the values of fields into terms and columns. For one document.
class ValueIndexer {
 public:
    // With a null `out` it only checks the values. `memory` may be null.
    ValueIndexer(const MappingTree& tree, IndexedDocument* out, DocumentMemory* memory);

    // Adds one value, which is not an array of values, to the field and to its multi-fields. Throws 400, naming the
    // document `id`, if it does not fit.
    void add(const Field& field, const Json& value, std::string_view id);
    // Between these two, the fields below the nested field go into a document of their own.
    void begin_object(const FieldNode& nested);
    void end_object();
    void finish(std::string_view routing);

 private:
    struct Slot {
        uint32_t place = 0;          // In the document's fields, from 1.
        uint32_t next_position = 0;  // For a nested field, that of its next object.
        bool has_value = false;
    };

    // The document, or a nested object that has not ended.
    struct Target {
        const FieldNode* nested = nullptr;
        IndexedDocument* out = nullptr;
        std::vector<Slot> slots;  // By FieldNode::number.
        uint32_t used = 0;
    };

    void add_to_targets(const FieldNode& field, const Json& value, std::string_view id);
    void add_vector(const FieldNode& field, const Json& value);
    void add_completions(const FieldNode& field, const Json& value, std::string_view id);  // completion.cc
    void add_completion(const FieldNode& field, const Json& value);  // One checked input and its weight.
    void add_constants();
    void add_one(const FieldNode& field, const Json& value, std::string_view id);
    void add_text(const FieldNode& field, std::string_view text);
    void add_keyword(const FieldNode& field, std::string_view text);
    void add_converted(const FieldNode& field, const Json& value);
    void add_term(const FieldNode& field, std::string_view term);
    void mark_present(const FieldNode& field);
    void analyze(const FieldNode& field, std::string_view text);
    void charge(size_t terms, size_t bytes);
    uint64_t memory_left_bytes() const;
    [[noreturn]] void refuse_for_memory();
    bool writes(const FieldNode& /*field*/) const { return out_ != nullptr; }
    IndexedField& output(const FieldNode& field);

    const MappingTree& tree_;
    IndexedDocument* out_;
    Target root_;
    std::vector<Target> objects_;  // From the outermost.
    Target* target_ = &root_;      // Where output() goes.
    size_t cost_ = 0;
    DocumentMemory* memory_;
    uint64_t memory_bytes_ = 0;
    TokenList tokens_;
};

// For one document.
class DocumentWalker {
 public:
    // With a null `out` it checks, and throws 400 at the first fault. Otherwise it skips faults and unmapped fields.
    DocumentWalker(const MappingTree& tree, IndexedDocument* out, std::string_view id, DocumentMemory* memory);

    void walk(const Json& source, std::string_view routing = {});
    bool has_new_fields() const { return !added_.empty(); }
    Json new_fields() const;  // A mapping, with dotted names.

 private:
    struct Added {
        const FieldNode* node;
        std::string_view kind;
        Json definition;
    };

    void walk_members(const FieldNode& object, const Json& value);
    void walk_dotted(const FieldNode& object, std::string_view key, const Json& value);
    void walk_child(const FieldNode& object, std::string_view name, const Json& value);
    void walk_unmapped(const FieldNode& object, std::string_view name, const Json& value);
    void walk_field(const FieldNode& field, const Json& value, bool is_in_array);
    const FieldNode* dynamic_child(const FieldNode& object, std::string_view name, const Json& value);

    const MappingTree& tree_;
    bool is_checking_;
    std::string_view id_;
    ValueIndexer values_;
    bool is_copying_ = false;
    int64_t nested_count_ = 0;
    size_t copy_count_ = 0;
    std::map<std::string, Added, std::less<>> added_;  // By path.
    FieldNodes added_nodes_;
};

}  // namespace sandstore::search

// The passages in a document of a semantic index (docs/reference/search-behaviour.md).
//
// A vector is filed under the hash of its text, and a document's passages are always derived from its own `content`.
// So no order of writes can pair a vector with another text.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "services/search/semantic/embedding_model.h"
#include "services/search/semantic/passage_text.h"

namespace sandstore::search {

inline constexpr const char* kPassagesField = "passages";
inline constexpr const char* kPassageHashField = "passages.hash";
inline constexpr const char* kPassagesStatusField = "passages_status";
inline constexpr const char* kPassagesPending = "pending";
inline constexpr const char* kPassagesTruncated = "truncated";
inline constexpr const char* kPassagesPartial = "partial";
inline constexpr const char* kPassagesWithheld = "withheld";

// A whole passage, or a part of one that was too long for the model.
struct PassagePart {
    TextRange range;     // In the passage.
    std::string vector;  // In Base64. Empty: the server refuses this text.

    bool is_refused() const { return vector.empty(); }
};
using PassageParts = std::shared_ptr<const std::vector<PassagePart>>;
using PassageVectors = std::map<std::string, PassageParts>;  // By the passage's hash.

bool has_refused_part(const PassageParts& parts);

// Adds the fields and the record of the model to the mappings of an attached index.
void add_passage_mapping(const EmbeddingModel& model, Json* mappings);
// The most passages, or parts of them, that a document holds. Large vectors leave room for fewer.
size_t passages_per_file_max(const EmbeddingModel& model);

// The constructor and render() take time in proportion to the document: call them on a worker.
class PassageDocument {
 public:
    struct Passage {
        TextRange range;  // In the content.
        std::string hash;
    };

    // `source` is the document as JSON, with or without passages. A file that may hold secrets gets none, unless
    // `sends_secrets` is set.
    PassageDocument(std::string_view source, size_t passages_max, bool sends_secrets);

    const std::vector<Passage>& passages() const { return passages_; }
    const PassageVectors& stored() const { return stored_; }  // Those that `source` has.
    std::string_view text_of(const Passage& passage) const;
    // Returns the passages within the limit that `known` lacks, each text once.
    std::vector<Passage> missing(const PassageVectors& known) const;
    // Returns the document with those of its passages that `known` has, and with the resulting status.
    std::string render(const PassageVectors& known) const;

 private:
    size_t count_within_limit(const PassageVectors& known) const;

    Json document_;  // Without the passages and their status.
    size_t passages_max_;
    std::vector<Passage> passages_;
    bool is_cut_ = false;
    bool is_withheld_ = false;
    PassageVectors stored_;
};

}  // namespace sandstore::search

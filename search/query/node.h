// The tree that a query becomes once the mapping has been applied: text is analyzed, and values are terms or column
// values. The kinds correspond to Lucene's queries.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "search/mapping/field.h"
#include "search/query/query.h"

namespace sandstore::search {

namespace queries {

class Extension;
class TermSet;

inline constexpr size_t kClausesMax = 1024;
inline constexpr uint32_t kQueryDepthMax = 90;  // Keeps recursion safe, and explanations within Json::kDepthMax.
inline constexpr std::string_view kSequenceNumberField = "_seq_no";

enum class Occur : uint8_t { kMust, kFilter, kShould, kMustNot };

struct Clause {
    QueryPtr query;
    Occur occur = Occur::kShould;
};

// How a set of terms is scored: the `rewrite` parameter.
struct Rewrite {
    enum class Method : uint8_t {
        kConstant,
        kScoring,          // A disjunction of all terms.
        kTopTerms,         // A disjunction of the `size` most similar terms.
        kTopTermsBoost,    // The same, but each term scores only its similarity.
        kTopTermsBlended,  // As kTopTerms, but all terms count as being as frequent as the most frequent one.
    };

    Method method = Method::kConstant;
    uint32_t size = 0;
};

}  // namespace queries

struct Query {
    enum class Kind : uint8_t {
        kNone,
        kAll,
        kTerm,       // `terms`; several are synonyms, which score as one term.
        kPhrase,     // `phrase`
        kTermSet,    // `term_set`
        kNumbers,    // `numbers`. For a term of a boolean field, which is scored by BM25, `terms` has T or F.
        kAddresses,  // `addresses`
        kExists,     // `terms` has the paths, any of which suffices.
        kIds,        // `terms`
        kBool,
        kDisMax,
        kBlended,    // As kDisMax over terms of several fields, whose document frequencies are leveled.
        kConstant,   // One clause.
        kBoosting,   // The positive and the negative clause.
        kExtension,  // `extension`, and any clauses.
    };

    bool is_term() const { return kind == Kind::kTerm && terms.size() == 1; }
    bool is_plain_bool() const { return kind == Kind::kBool && boost == 1; }

    Kind kind = Kind::kNone;
    float boost = 1;
    uint32_t depth = 1;

    std::string field;
    bool is_floating = false;             // `numbers` holds sortable_of() the values.
    bool has_boolean_similarity = false;  // A match scores its boost instead of BM25.
    std::vector<std::string> terms;       // For kNone: the reason.
    uint64_t doc_frequency = 0;           // If not 0, it replaces that of the term.
    HighlightTerms::Phrase phrase;
    std::shared_ptr<const queries::TermSet> term_set;
    queries::Rewrite rewrite;             // Its size also limits the expansions of a phrase's prefix.
    std::vector<NumberRange> numbers;     // Sorted, and without overlaps.
    std::vector<AddressRange> addresses;  // In any order.

    std::vector<queries::Clause> clauses;
    uint32_t minimum_should_match = 0;
    float factor = 0;  // The tie breaker, or the negative boost.
    std::shared_ptr<const queries::Extension> extension;

    std::vector<NamedQuery> named;  // Only at the root.
};

namespace queries {

[[noreturn]] void fail_too_many_clauses();
[[noreturn]] void fail_too_deep();

// Sorts the ranges, drops empty ones and joins those that touch.
void normalize_ranges(std::vector<NumberRange>* ranges);

}  // namespace queries

}  // namespace sandstore::search

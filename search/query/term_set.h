// The sets of terms that multi-term queries look for. Each walks a term dictionary and seeks past what cannot match.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/analysis/regexp_syntax.h"
#include "search/query/query.h"

namespace sandstore::search {
class DictionaryCursor;
}

namespace sandstore::search::queries {

class TermSet : public TermPredicate {
 public:
    // These move the cursor to the first or the next term of the set, and return false if there is none.
    bool first(DictionaryCursor* cursor, Budget* budget) const;
    bool next(DictionaryCursor* cursor, Budget* budget) const;

    virtual float similarity(std::string_view /*term*/) const { return 1; }  // Of a term of the set: 0 to 1.
    virtual std::string describe() const = 0;
    // Each term of the set contains one of these, which may be the empty string.
    virtual std::vector<std::string> clues() const { return {""}; }

 protected:
    // Moves forward, if necessary, until the cursor is on a term of the set.
    virtual bool settle(DictionaryCursor* cursor, Budget* budget) const = 0;

    std::string lowest_;  // No term of the set is below it.
};

using TermSetPtr = std::shared_ptr<const TermSet>;

TermSetPtr term_list(std::vector<std::string> terms);
TermSetPtr term_prefix(std::string prefix);
TermSetPtr term_range(std::optional<std::string> from, bool includes_from, std::optional<std::string> to,
                      bool includes_to);

struct FuzzyTerm {
    std::string text;
    uint32_t edits_max = 2;      // At most 2.
    uint32_t prefix_length = 0;  // So many characters must match exactly.
    bool has_transpositions = true;
};
TermSetPtr fuzzy_terms(const FuzzyTerm& term);

// Patterns match whole terms in linear time. `ignores_case` applies to ASCII letters, as in Lucene. These throw 400
// for a pattern that is invalid or too large, and charge the budget for its memory.
TermSetPtr wildcard_terms(std::string_view pattern, bool ignores_case, Budget* budget);
TermSetPtr regexp_terms(std::string_view pattern, uint32_t flags, bool ignores_case, Budget* budget);
std::string escape_wildcard(std::string_view literal);

// Decodes the character at `*offset` and moves past it. An invalid byte is one character.
char32_t read_code_point(std::string_view text, size_t* offset);
std::u32string code_points(std::string_view text);

}  // namespace sandstore::search::queries

// Finds the tokens of a field's values that a query's terms, patterns and phrases match.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "search/base/budget.h"
#include "search/mapping/field.h"
#include "search/query/query.h"

namespace sandstore::search {

struct HighlightMatch {
    uint32_t value = 0;  // Which of the field's values.
    uint32_t start = 0;  // The bytes [start, end) of it.
    uint32_t end = 0;
    const void* term = nullptr;  // Equal for matches of the same term or pattern. Only for comparing.
};

class HighlightMatcher {
 public:
    void add(const HighlightTerms& terms);

    // Appends the matches in no particular order. `values` are strings, and are analyzed as `field` does. It ignores
    // the rest of the values after about a million candidates.
    void find(const Field& field, const std::vector<std::string_view>& values, Budget* budget,
              std::vector<HighlightMatch>* out) const;

    std::vector<std::string_view> literals() const;  // The terms and the prefixes.
    const std::vector<std::shared_ptr<const TermPredicate>>& patterns() const { return predicates_; }

 private:
    struct TermUse {
        bool matches_alone = false;
        std::vector<size_t> lists;  // Of occurrences. All slots of phrases that have the same terms share one.
    };
    struct Prefix {
        std::string text;
        size_t list;
    };
    struct Phrase {
        std::vector<size_t> lists;  // That of each slot.
        std::vector<uint32_t> positions;
        uint32_t slop;
    };
    struct Occurrence {
        int64_t position;
        HighlightMatch match;
        bool is_in_phrase = false;
    };
    using Occurrences = std::vector<Occurrence>;

    size_t list_of(const std::vector<std::string>& terms, bool are_prefixes);
    static void mark_exact(const Phrase& phrase, std::span<Occurrences* const> slots, Budget* budget);
    static void mark_sloppy(const Phrase& phrase, std::span<Occurrences* const> slots, Budget* budget);

    std::map<std::string, TermUse, std::less<>> terms_;
    std::vector<Prefix> prefixes_;
    std::vector<std::shared_ptr<const TermPredicate>> predicates_;
    std::vector<Phrase> phrases_;
    std::map<std::pair<std::vector<std::string>, bool>, size_t> lists_;  // By the arguments of list_of().
};

}  // namespace sandstore::search

// The terms within a small edit distance of a given one.
#include <algorithm>
#include <array>

#include "runtime/text.h"
#include "search/query/term_set.h"
#include "search/store/dictionary.h"

namespace sandstore::search::queries {
namespace {

class FuzzyTermSet final : public TermSet {
 public:
    explicit FuzzyTermSet(const FuzzyTerm& term) : term_(term) {
        size_t offset = 0;
        for (; prefix_length_ < term.prefix_length && offset < term.text.size(); ++prefix_length_) {
            read_code_point(term.text, &offset);
        }
        lowest_ = term.text.substr(0, offset);
        letters_ = code_points(std::string_view(term.text).substr(offset));
    }

    bool matches(std::string_view term) const override {
        return term.starts_with(lowest_) && compare(term).edits <= term_.edits_max;
    }
    float similarity(std::string_view term) const override {
        const Comparison comparison = compare(term);
        if (comparison.edits == 0) return 1;
        const size_t shorter = prefix_length_ + std::min(comparison.length, letters_.size());
        return shorter == 0 ? 0 : 1 - static_cast<float>(comparison.edits) / static_cast<float>(shorter);
    }
    std::string describe() const override { return str_cat(term_.text, '~', term_.edits_max); }
    // Each edit spoils at most one part, because a character lies between them.
    std::vector<std::string> clues() const override {
        const size_t parts = term_.edits_max + 1;
        const size_t step = (code_points(term_.text).size() + 1) / parts;
        if (step < 2) return {""};
        std::vector<std::string> found(parts);
        for (size_t offset = 0, letter = 0; offset < term_.text.size(); ++letter) {
            const size_t start = offset;
            read_code_point(term_.text, &offset);
            const size_t part = std::min(letter / step, parts - 1);
            if (part == parts - 1 || letter % step != step - 1) found[part].append(term_.text, start, offset - start);
        }
        return found;
    }

 private:
    static constexpr uint32_t kFar = 9;
    static constexpr int kStepsBeforeSeek = 8;

    struct Comparison {
        uint32_t edits = kFar;
        size_t length = 0;      // In characters after the prefix.
        size_t dead_bytes = 0;  // If not 0, no term that starts with so many bytes of this one matches.
    };

    // The Damerau-Levenshtein table, restricted to the five diagonals that can hold a distance of up to 2. Cell `d` of
    // row `i` is column `i + d - 3`; cells 0 and 6 are borders.
    Comparison compare(std::string_view term) const {
        using Row = std::array<uint32_t, 7>;
        const auto columns = static_cast<int64_t>(letters_.size());
        Row older = {};
        Row row = {kFar, kFar, kFar, 0, columns >= 1 ? 1 : kFar, columns >= 2 ? 2 : kFar, kFar};
        char32_t previous = 0;
        int64_t i = 0;
        for (size_t offset = lowest_.size(); offset < term.size();) {
            const char32_t letter = read_code_point(term, &offset);
            ++i;
            Row next = {kFar, kFar, kFar, kFar, kFar, kFar, kFar};
            uint32_t best = kFar;
            for (int64_t d = 1; d <= 5; ++d) {
                const int64_t j = i + d - 3;
                if (j < 0 || j > columns) continue;
                uint32_t edits = std::min(row[d + 1], next[d - 1]) + 1;
                if (j > 0) edits = std::min(edits, row[d] + (letters_[j - 1] == letter ? 0 : 1));
                if (term_.has_transpositions && i > 1 && j > 1 && letters_[j - 2] == letter &&
                    letters_[j - 1] == previous) {
                    edits = std::min(edits, older[d] + 1);
                }
                next[d] = edits;
                best = std::min(best, edits);
            }
            if (best > term_.edits_max) return {kFar, 0, offset};
            older = row;
            row = next;
            previous = letter;
        }
        const int64_t last = columns - i + 3;
        return {last >= 1 && last <= 5 ? row[last] : kFar, static_cast<size_t>(i), 0};
    }

    bool settle(DictionaryCursor* cursor, Budget* budget) const override {
        std::string dead;
        while (cursor->key().starts_with(lowest_)) {
            budget->work(1 + cursor->key().size() / 4);
            const Comparison comparison = compare(cursor->key());
            if (comparison.edits <= term_.edits_max) return true;
            dead = cursor->key().substr(0, comparison.dead_bytes);
            if (!cursor->next()) return false;
            for (int steps = 0; !dead.empty() && cursor->key().starts_with(dead); ++steps) {
                // UTF-8 has no byte 0xFF, so this seeks past every term with the dead prefix.
                const bool seeks = steps == kStepsBeforeSeek && cursor->key() < dead + '\xFF';
                if (!(seeks ? cursor->seek(dead + '\xFF') : cursor->next())) return false;
            }
        }
        return false;
    }

    FuzzyTerm term_;
    size_t prefix_length_ = 0;
    std::u32string letters_;  // After the prefix.
};

}  // namespace

TermSetPtr fuzzy_terms(const FuzzyTerm& term) {
    return std::make_shared<FuzzyTermSet>(term);
}

}  // namespace sandstore::search::queries

#include "search/highlight/boundaries.h"

#include "search/analysis/unicode.h"
#include "search/analysis/word_break.h"

namespace sandstore::search {
namespace {

// Reads a text by classes of characters. Past the end nothing matches.
struct BoundaryScanner {
    char32_t at(size_t place) const { return place < text.size() ? text[place] : 0; }
    bool is_one_of(size_t place, std::u32string_view set) const { return set.find(at(place)) != set.npos; }
    bool has_class(size_t place, uint8_t classes) const { return character_classes(at(place)) & classes; }
    bool is_digit(size_t place) const { return has_class(place, kDigitClass); }
    bool is_space(size_t place) const { return has_class(place, kWhitespaceClass) || at(place) == 0xA0; }

    // Han, hiragana and katakana each form runs of their own. 0 for other scripts.
    uint32_t script(size_t place) const {
        if (at(place) < 0x3000) return 0;
        return word_bits_of(at(place)) &
               (word_bit(WordClass::kHan) | word_bit(WordClass::kHiragana) | word_bit(WordClass::kKatakana));
    }
    bool is_mark(size_t place) const {
        return at(place) >= 0x300 && (word_bits_of(at(place)) & word_bit(WordClass::kExtend));
    }
    bool is_word_letter(size_t place) const { return has_class(place, kLetterClass) && script(place) == 0; }

    size_t skip(size_t place, std::u32string_view set) const {
        while (is_one_of(place, set)) ++place;
        return place;
    }

    size_t word_end(size_t start) const {
        size_t end = start + (at(start) > 0xFFFF ? 2 : 1);
        if (is_space(start)) {
            end = skip(start, U" \t\u00A0\u3000");
            if (at(end) == '\r') ++end;
            return std::max(start + 1, end + is_one_of(end, U"\n\f\u2028\u2029"));
        }
        if (const uint32_t own = script(start)) {
            while (script(end) == own) ++end;
            return end;
        }
        const bool opens_number = is_one_of(start, U"$#.£¥€") && is_digit(end);
        if (!is_word_letter(start) && !is_digit(start) && !opens_number) {
            while (is_mark(end)) ++end;
            return end;
        }
        for (;; ++end) {
            if (is_word_letter(end) || is_digit(end) || is_mark(end)) continue;
            const bool is_after_digit = is_digit(end - 1);
            if (is_after_digit ? is_one_of(end, U"\"',.") && is_digit(end + 1)
                               : is_one_of(end, U"-_\"'.\u00AD\u2010\u2011\u2013\u2014") && is_word_letter(end + 1)) {
                continue;
            }
            return end + (is_after_digit && is_one_of(end, U"%&¢‰"));
        }
    }

    size_t skip_spaces(size_t place) const {
        while (is_space(place)) ++place;
        return place;
    }

    // Whether opening punctuation or symbols at `*place` lead to a letter. Moves past them.
    bool opens_sentence(size_t* place) const {
        const size_t start = *place;
        while (*place < text.size() && !has_class(*place, kLetterClass | kDigitClass) && !is_space(*place) &&
               !is_one_of(*place, U".,!?。！？．)]}”’»")) {
            ++*place;
        }
        return *place > start && has_class(*place, kLetterClass);
    }

    // "!" and "?" always end a sentence. A period does only if what follows looks like the start of another.
    size_t sentence_end(size_t start) const {
        for (size_t place = start; place < text.size();) {
            if (at(place) == 0x2029) return place + 1;
            if (is_one_of(place, U"!?。！？।॥")) return skip_spaces(skip(place + 1, U"!?。！？.．)]}\"'”’»"));
            if (!is_one_of(place++, U".．")) continue;
            const size_t closed = skip(place, U".．)]}\"'”’»");
            const size_t next = skip_spaces(closed);
            const bool is_capital = has_class(next, kLetterClass) && !has_class(next, kLowerCaseClass);
            if (next > closed && is_capital) return next;
            place = next;
            if (opens_sentence(&place)) return next;
        }
        return text.size();
    }

    std::u32string_view text;
};

}  // namespace

std::vector<int64_t> word_boundaries(std::u32string_view text) {
    const BoundaryScanner scanner{text};
    std::vector<int64_t> boundaries = {0};
    for (size_t at = 0; at < text.size(); boundaries.push_back(static_cast<int64_t>(at))) at = scanner.word_end(at);
    return boundaries;
}

std::vector<int64_t> sentence_boundaries(std::u32string_view text) {
    const BoundaryScanner scanner{text};
    std::vector<int64_t> boundaries = {0};
    for (size_t at = 0; at < text.size(); boundaries.push_back(static_cast<int64_t>(at))) at = scanner.sentence_end(at);
    return boundaries;
}

}  // namespace sandstore::search

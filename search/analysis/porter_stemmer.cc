// M. F. Porter, "An algorithm for suffix stripping" (1980), with its author's later changes, as OpenSearch uses it:
// words of one or two letters stay, "bli" becomes "ble", and "logi" becomes "log". Snowball's `porter` lacks these.
#include <span>

#include "search/analysis/components.h"
#include "search/analysis/unicode.h"

namespace sandstore::search {
namespace {

struct SuffixRule {
    std::string_view suffix;
    std::string_view replacement;
};

// In each step only the first rule whose suffix fits is tried.
constexpr SuffixRule kPorterStep1a[] = {{"sses", "ss"}, {"ies", "i"}, {"ss", "ss"}, {"s", ""}};
constexpr SuffixRule kPorterStep2[] = {{"ational", "ate"}, {"tional", "tion"}, {"enci", "ence"},   {"anci", "ance"},
                                       {"izer", "ize"},    {"bli", "ble"},     {"alli", "al"},     {"entli", "ent"},
                                       {"eli", "e"},       {"ousli", "ous"},   {"ization", "ize"}, {"ation", "ate"},
                                       {"ator", "ate"},    {"alism", "al"},    {"iveness", "ive"}, {"fulness", "ful"},
                                       {"ousness", "ous"}, {"aliti", "al"},    {"iviti", "ive"},   {"biliti", "ble"},
                                       {"logi", "log"}};
constexpr SuffixRule kPorterStep3[] = {{"icate", "ic"}, {"ative", ""}, {"alize", "al"}, {"iciti", "ic"},
                                       {"ical", "ic"},  {"ful", ""},   {"ness", ""}};
constexpr SuffixRule kPorterStep4[] = {{"al", ""},   {"ance", ""}, {"ence", ""}, {"er", ""},    {"ic", ""},
                                       {"able", ""}, {"ible", ""}, {"ant", ""},  {"ement", ""}, {"ment", ""},
                                       {"ent", ""},  {"ion", ""},  {"ou", ""},   {"ism", ""},   {"ate", ""},
                                       {"iti", ""},  {"ous", ""},  {"ive", ""},  {"ize", ""}};

// What the conditions of the rules ask about a stem.
struct StemShape {
    explicit StemShape(std::string_view stem) {
        unsigned vowels = 0;  // One bit for each character, the last one lowest.
        size_t count = 0;
        for (const char letter : stem) {
            if (is_continuation_byte(letter)) continue;
            const bool follows_vowel = vowels & 1;
            const bool is_vowel = letter == 'a' || letter == 'e' || letter == 'i' || letter == 'o' || letter == 'u' ||
                                  (letter == 'y' && count > 0 && !follows_vowel);
            measure += follows_vowel && !is_vowel;
            has_vowel = has_vowel || is_vowel;
            vowels = (vowels << 1) | is_vowel;
            ++count;
        }
        const char last = count > 0 ? stem.back() : '\0';
        ends_with_double_consonant =
            count >= 2 && !(vowels & 1) && last == stem[stem.size() - 2] && !is_continuation_byte(last);
        ends_with_short_syllable = count >= 3 && (vowels & 7) == 2 && last != 'w' && last != 'x' && last != 'y';
    }

    int measure = 0;  // The number of vowels that a consonant follows.
    bool has_vowel = false;
    bool ends_with_double_consonant = false;
    bool ends_with_short_syllable = false;
};

std::string_view without_last(const std::string& word, size_t count) {
    return {word.data(), word.size() - count};
}

void apply_suffix_rules(std::span<const SuffixRule> rules, int measure_min, std::string* word) {
    if (word->empty()) return;
    for (const SuffixRule& rule : rules) {
        if (word->back() != rule.suffix.back() || !word->ends_with(rule.suffix)) continue;
        const std::string_view stem = without_last(*word, rule.suffix.size());
        if (rule.suffix == "ion" && !stem.ends_with('s') && !stem.ends_with('t')) return;
        if (measure_min > 0 && StemShape(stem).measure < measure_min) return;
        word->resize(stem.size());
        word->append(rule.replacement);
        return;
    }
}

// Step 1b.
void strip_participle(std::string* word) {
    if (word->ends_with("eed")) {
        if (StemShape(without_last(*word, 3)).measure > 0) word->pop_back();
        return;
    }
    const size_t suffix = word->ends_with("ed") ? 2 : word->ends_with("ing") ? 3 : 0;
    if (suffix == 0) return;
    const StemShape shape(without_last(*word, suffix));
    if (!shape.has_vowel) return;
    word->erase(word->size() - suffix);
    if (shape.ends_with_double_consonant) {
        if (word->back() != 'l' && word->back() != 's' && word->back() != 'z') word->pop_back();
    } else if (word->ends_with("at") || word->ends_with("bl") || word->ends_with("iz") ||
               (shape.measure == 1 && shape.ends_with_short_syllable)) {
        word->push_back('e');
    }
}

}  // namespace

void porter_stem(std::string* word) {
    if (word->size() <= 6 && utf16_length(*word) <= 2) return;
    apply_suffix_rules(kPorterStep1a, 0, word);
    strip_participle(word);
    if (word->ends_with('y') && StemShape(without_last(*word, 1)).has_vowel) word->back() = 'i';
    apply_suffix_rules(kPorterStep2, 1, word);
    apply_suffix_rules(kPorterStep3, 1, word);
    apply_suffix_rules(kPorterStep4, 2, word);
    if (word->ends_with('e')) {
        const StemShape shape(without_last(*word, 1));
        if (shape.measure > 1 || (shape.measure == 1 && !shape.ends_with_short_syllable)) word->pop_back();
    }
    if (word->ends_with("ll") && StemShape(*word).measure > 1) word->pop_back();
}

}  // namespace sandstore::search

#include "services/search/files/word_forms.h"

#include <algorithm>
#include <set>

#include "runtime/text.h"
#include "search/analysis/unicode.h"
#include "search/analysis/unicode_data.h"

namespace sandstore::search {
namespace {

constexpr size_t kStemBytesMin = 3;
constexpr size_t kLongStemBytesMin = 6;
constexpr char32_t kLatinLast = 0x24F;

bool is_vowel(char letter) {
    return std::string_view("aeiou").find(letter) != std::string_view::npos;
}

bool takes_es(std::string_view stem) {
    return stem.ends_with("ch") || stem.ends_with("sh") || std::string_view("sxzo").find(stem.back()) != stem.npos;
}

// As in "ship", whose last letter is doubled before a vowel.
bool ends_in_short_syllable(std::string_view stem) {
    const size_t last = stem.size() - 1;
    return !is_vowel(stem[last - 2]) && is_vowel(stem[last - 1]) &&
           std::string_view("bdgklmnprt").find(stem[last]) != stem.npos;
}

std::vector<std::string> forms_of_stem(const std::string& stem) {
    const std::string shortened = stem.substr(0, stem.size() - 1);
    if (stem.back() == 'y' && !is_vowel(shortened.back()))
        return {stem, shortened + "ies", shortened + "ied", stem + "ing"};
    std::vector<std::string> forms = {stem, stem + (takes_es(stem) ? "es" : "s")};
    if (stem.back() == 'o') forms.push_back(stem + "s");
    const bool is_short = ends_in_short_syllable(stem);
    // "hoped" is not a form of "hop", but "opened" is one of "open".
    if (!is_short || std::ranges::count_if(stem, is_vowel) > 1) {
        const std::string& base = stem.back() == 'e' ? shortened : stem;
        forms.insert(forms.end(), {base + "ed", base + "ing"});
        if (stem.size() >= kLongStemBytesMin) forms.push_back(base + "en");
    }
    if (is_short) forms.insert(forms.end(), {stem + stem.back() + "ed", stem + stem.back() + "ing"});
    return forms;
}

}  // namespace

std::vector<std::string> other_forms_of(std::string_view word) {
    std::string lower;
    append_lower_case(word, &lower);
    for (size_t at = 0; at < lower.size();) {
        const char32_t character = next_character(lower, &at);
        if (character > kLatinLast || category_of(character) != UTF8PROC_CATEGORY_LL) return {};
    }
    // A stem is right if the rules lead from it to the word. No ending is longer than that of "shipping".
    constexpr size_t kEndingBytesMax = 4;
    std::set<std::string> forms;
    for (size_t cut = 0; cut <= std::min(kEndingBytesMax, lower.size()); ++cut) {
        for (const char* last : {"", "e", "y"}) {
            const std::string stem = str_cat(lower.substr(0, lower.size() - cut), last);
            if (stem.size() < kStemBytesMin) continue;
            const std::vector<std::string> inflected = forms_of_stem(stem);
            if (std::ranges::count(inflected, lower) == 0) continue;
            // A word with an ending is most likely not a stem itself.
            if (stem == lower && (lower.ends_with("es") || lower.ends_with("ied"))) continue;
            forms.insert(inflected.begin(), inflected.end());
        }
    }
    forms.erase(lower);
    return {forms.begin(), forms.end()};
}

}  // namespace sandstore::search

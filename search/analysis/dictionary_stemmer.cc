// The substitute for `kstem`. As in R. Krovetz, "Viewing morphology as an inference process" (1993), a word of the
// dictionary stays, and an ending goes if that leaves such a word. Derivational endings, such as -ity, stay.
#include <algorithm>

#include "search/analysis/components.h"
#include "search/analysis/word_lists.h"

namespace sandstore::search {
namespace {

constexpr size_t kInflectedRootLettersMin = 2;

// Endings and their replacements. The silent e comes first, because "hoping" is from "hope" and not from "hop".
constexpr std::pair<std::string_view, std::string_view> kInflections[] = {
    {"s", ""}, {"ies", "y"}, {"es", ""}, {"ed", "e"}, {"ied", "y"}, {"ed", ""}, {"ing", "e"}, {"ing", ""}};

bool is_head_word(std::string_view word) {
    static const std::vector<std::string_view> kWords = [] {
        std::vector<std::string_view> words;
        for (std::string_view rest = english_head_words(); !rest.empty(); rest.remove_prefix(words.back().size() + 1))
            words.push_back(rest.substr(0, rest.find(';')));
        return words;
    }();
    return std::ranges::binary_search(kWords, word);
}

}  // namespace

void strip_inflection(std::string* word) {
    const bool is_plain = std::ranges::all_of(*word, [](char letter) { return letter >= 'a' && letter <= 'z'; });
    if (!is_plain || word->ends_with("ss") || is_head_word(*word)) return;
    for (const auto& [ending, replacement] : kInflections) {
        if (word->size() < ending.size() + kInflectedRootLettersMin || !word->ends_with(ending)) continue;
        std::string root = word->substr(0, word->size() - ending.size()).append(replacement);
        const bool is_doubled = ending != "s" && replacement.empty() && root.back() == root[root.size() - 2];
        if (is_doubled && !is_head_word(root)) root.pop_back();  // As in "stopped".
        if (!is_head_word(root)) continue;
        *word = std::move(root);
        return;
    }
    strip_plural(word);
}

}  // namespace sandstore::search

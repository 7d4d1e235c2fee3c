// The words that analyzers need. scripts/cmake/word-lists.cmake generates all but the domains. They never change,
// because existing indices depend on them.
#pragma once

#include <string_view>

namespace sandstore::search {

// Separated by commas. Empty for an unknown `language`, which is a name such as "german".
std::string_view stop_words_of(std::string_view language);

// The dictionary of the Krovetz stemmer. Words are separated by semicolons.
struct KrovetzWords {
    std::string_view head_words;
    std::string_view exceptions;  // Head words that are not the root of a word in -ed or -ing.
    std::string_view roots;       // Pairs of a word and its root.
};
KrovetzWords krovetz_words();

std::string_view top_level_domains();  // In lower case, separated by '|'.

}  // namespace sandstore::search

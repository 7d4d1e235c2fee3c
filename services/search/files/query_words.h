// What a person means by the text of a file search.
#pragma once

#include <string>
#include <string_view>

#include "search/base/json.h"

namespace sandstore::search {

// Whether the text has a phrase, an exclusion or another operator, and so asks for exact words.
bool has_search_operators(std::string_view text);

// The words of a text without operators, each list separated by spaces.
struct QueryWords {
    explicit QueryWords(std::string_view text);

    std::string all;          // Of a long text, only the first ones.
    std::string identifiers;  // Such as INV-2024-0417, first_name and ada@example.com.
    std::string names;        // Other words with a digit, or with a capital that does not start a sentence.
};

// The queries for the files that have all or any of the words in their content, path or tags.
Json all_words_query(std::string_view text);
Json any_word_query(std::string_view text);
// As all_words_query(), but each plain word may also be in another form (word_forms.h). Null if none has any, and for
// a long text.
Json word_forms_query(std::string_view text);

}  // namespace sandstore::search

#include "services/search/files/query_words.h"

#include <algorithm>

#include "runtime/text.h"
#include "search/analysis/unicode.h"
#include "search/analysis/unicode_data.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kRankedWordsMax = 32;     // Each is a clause for every field, and a search has a limit on clauses.
constexpr size_t kIdentifierBytesMin = 5;  // A year is not one.
constexpr size_t kNameBytesMin = 2;
constexpr std::string_view kDecimalDigits = "0123456789";
constexpr std::string_view kOuterPunctuation = ".,:;!?()[]<>'`";

// Makes a phrase of each plain word such as 10.0.0.1 or INV-17, whose parts would otherwise match anywhere in a file.
std::string with_compounds_quoted(std::string_view words) {
    std::string query;
    for (bool is_in_phrase = false; !words.empty();) {
        std::string_view word = words.substr(0, std::max<size_t>(1, words.find_first_of(" \t\r\n|()")));
        if (word[0] == '-' || word[0] == '+') word = word.substr(0, 1);
        words.remove_prefix(word.size());
        const bool is_compound =
            word.find_first_of(".,:;_'", 1) < word.size() - 1 || word.find_first_of(kDecimalDigits) != word.npos;
        const char* quote = is_compound && !is_in_phrase && word.find_first_of("\"*~+\\") == word.npos ? "\"" : "";
        str_append(&query, quote, word, quote);
        is_in_phrase ^= std::ranges::count(word, '"') % 2 != 0;
    }
    return query;
}

bool has_capital(std::string_view word, bool skips_first) {
    for (size_t at = 0; at < word.size(); skips_first = false) {
        if (category_of(next_character(word, &at)) == UTF8PROC_CATEGORY_LU && !skips_first) return true;
    }
    return false;
}

Json words_query(std::string_view text, const char* combination) {
    const Json fields =
        Json::array({"content", "content.parts", "name^2", "path.text", "path.parts", "tags.text", "metadata.text"});
    Json query;
    query["simple_query_string"] = Json::object({{"query", with_compounds_quoted(text)},
                                                 {"fields", fields},
                                                 {"default_operator", combination},
                                                 {"lenient", true}});
    return query;
}

}  // namespace

bool has_search_operators(std::string_view text) {
    if (text.find_first_of("\"|*~") != std::string_view::npos) return true;
    // A dash between spaces and a --flag exclude nothing.
    for (size_t at = 0; at + 1 < text.size(); ++at) {
        const bool is_sign = (text[at] == '-' || text[at] == '+') && (at == 0 || text[at - 1] == ' ');
        if (is_sign && std::string_view(" \t\r\n-").find(text[at + 1]) == std::string_view::npos) return true;
    }
    return false;
}

QueryWords::QueryWords(std::string_view text) {
    std::string spaced(text);
    std::ranges::replace_if(
        spaced, [](char letter) { return letter >= '\t' && letter <= '\r'; }, ' ');
    std::vector<std::string> words = split_list(spaced, ' ');
    words.resize(std::min(words.size(), kRankedWordsMax));
    bool starts_sentence = true;
    for (std::string& word : words) {
        const bool is_first = std::exchange(starts_sentence, word.find_last_of(".!?") == word.size() - 1);
        word.erase(word.find_last_not_of(kOuterPunctuation) + 1);
        word.erase(0, word.find_first_not_of(str_cat(kOuterPunctuation, "+-")));
        if (word.empty()) continue;
        str_append(&all, word, " ");
        const bool has_digit = word.find_first_of(kDecimalDigits) != word.npos;
        if (word.size() >= kIdentifierBytesMin && (has_digit || word.find_first_of("_.:@") != word.npos)) {
            str_append(&identifiers, word, " ");
        } else if (word.size() >= kNameBytesMin && (has_digit || has_capital(word, is_first))) {
            str_append(&names, word, " ");
        }
    }
}

Json all_words_query(std::string_view text) {
    return words_query(text, "and");
}

Json any_word_query(std::string_view text) {
    return words_query(text, "or");
}

}  // namespace sandstore::search

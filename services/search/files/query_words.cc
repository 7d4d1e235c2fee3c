#include "services/search/files/query_words.h"

#include <algorithm>
#include <cctype>
#include <utility>
#include <vector>

#include "runtime/text.h"
#include "search/analysis/unicode.h"
#include "search/analysis/unicode_data.h"
#include "search/base/values.h"
#include "services/search/files/word_forms.h"

namespace sandstore::search {
namespace {

constexpr size_t kRankedWordsMax = 32;  // Each is a clause for every field, and a search has a limit on clauses.
constexpr size_t kInflectedWordsMax = 6;
constexpr size_t kIdentifierBytesMin = 5;  // A year is not one.
constexpr size_t kNameBytesMin = 2;
constexpr std::string_view kSearchedFields =
    R"(["content", "content.parts", "name^2", "path.text", "path.parts", "tags.text", "metadata.text"])";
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
    Json query;
    query["simple_query_string"] = Json::object({{"query", with_compounds_quoted(text)},
                                                 {"fields", Json::parse(kSearchedFields)},
                                                 {"default_operator", combination},
                                                 {"lenient", true}});
    return query;
}

// Divides the text at the spaces outside of phrases and parentheses. OR stands for "|", and AND is implied.
std::vector<std::string> query_terms_of(std::string_view text) {
    std::vector<std::string> terms(1);
    bool is_in_phrase = false;
    int depth = 0;
    for (size_t at = 0; at < text.size(); ++at) {
        const char letter = text[at];
        const bool is_space = letter == ' ' || (letter >= '\t' && letter <= '\r');
        if (letter == '"' && (at == 0 || text[at - 1] != '\\')) is_in_phrase = !is_in_phrase;
        if (!is_in_phrase) depth = std::max(0, depth + (letter == '(' ? 1 : 0) - (letter == ')' ? 1 : 0));
        const bool is_operator = is_space && !is_in_phrase && at > 0;
        if (is_operator && text.substr(at).starts_with(" AND ")) {
            at += std::string_view("AND").size();
        } else if (is_operator && text.substr(at).starts_with(" OR ")) {
            at += std::string_view("OR").size();
            if (depth == 0) terms.emplace_back();
            terms.back() += '|';
        } else if (is_space && !is_in_phrase && depth == 0) {
            terms.emplace_back();
        } else {
            terms.back() += letter;
        }
    }
    std::erase(terms, "");
    return terms;
}

// As "+" and "&", which the simple syntax passes over. A query for one alone matches nothing.
bool is_only_punctuation(std::string_view term) {
    return std::ranges::all_of(term, [](unsigned char letter) { return std::ispunct(letter) != 0; });
}

// For "*voice" and "*0417*", which the simple syntax lacks. Null for any other term.
Json word_part_query(std::string_view term) {
    if (!term.starts_with('*') || is_only_punctuation(term) || term.find_first_of("\"|()~") != term.npos) return {};
    std::string pattern;
    for (const char letter : term) {
        if (letter != '*' && std::ispunct(static_cast<unsigned char>(letter)) != 0) pattern += '\\';
        pattern += letter;
    }
    Json query;
    Json& choices = query["bool"]["should"];
    choices.push(Json())["query_string"] =
        Json::object({{"query", pattern}, {"fields", Json::parse(kSearchedFields)}, {"lenient", true}});
    // A pattern matches within one term. "*.log", "*2024-0417" and Chinese are divided into terms, as in release 0.6.
    choices.push(words_query(term, "and"));
    const size_t start = term.find_first_not_of('*');
    const std::string_view inner = term.substr(start, term.find_last_not_of('*') + 1 - start);
    if (term.ends_with('*')) choices.push(words_query(str_cat("\"", inner, "\""), "and"));
    return query;
}

// Operators apply from left to right, as in the simple syntax.
Json query_of_terms(const std::vector<std::string>& terms) {
    const auto part_query = [](std::string_view term) {
        return word_part_query(term.substr(term.starts_with('-') ? 1 : 0));
    };
    if (terms.size() > kRankedWordsMax || std::ranges::all_of(terms, &Json::is_null, part_query)) {
        std::string text;
        for (const std::string& term : terms) str_append(&text, term, " ");
        return words_query(text, "and");
    }
    Json query;
    bool is_choice = false;
    for (const std::string& term : terms) {
        is_choice = is_choice || term == "|";
        if (is_only_punctuation(term)) continue;
        Json next = part_query(term);
        if (next.is_null()) {
            next = words_query(term, "and");
        } else if (term.starts_with('-')) {
            next = Json::object({{"bool", Json::object({{"must_not", next}})}});
        }
        const char* occur = std::exchange(is_choice, false) ? "should" : "must";
        query = query.is_null() ? next : Json::object({{"bool", Json::object({{occur, Json::array({query, next})}})}});
    }
    return query;
}

}  // namespace

bool has_search_operators(std::string_view text) {
    if (text.find_first_of("\"|*~") != std::string_view::npos || text.find(" OR ") != std::string_view::npos)
        return true;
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
    return query_of_terms(query_terms_of(text));
}

Json word_forms_query(std::string_view text) {
    std::vector<std::string> terms = query_terms_of(text);
    if (terms.size() > kInflectedWordsMax) return {};
    bool has_forms = false;
    for (std::string& term : terms) {
        const std::vector<std::string> forms = other_forms_of(term);
        for (const std::string& form : forms) str_append(&term, "|", form);
        if (!forms.empty()) term = str_cat("(", term, ")");
        has_forms = has_forms || !forms.empty();
    }
    return has_forms ? query_of_terms(terms) : Json();
}

Json any_word_query(std::string_view text) {
    return words_query(text, "or");
}

}  // namespace sandstore::search

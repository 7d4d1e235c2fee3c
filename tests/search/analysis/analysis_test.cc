#include <gtest/gtest.h>
#include <libstemmer.h>

#include <fstream>

#include "search/analysis/unicode.h"
#include "search/analysis/word_break.h"
#include "search/mapping/mapping.h"
#include "tests/search/kit/recorded_cases.h"

static const char* snowball_algorithms[] = {"german", nullptr, nullptr};

// Replaces the library's function, so that a test can pose as another version of it.
extern "C" const char** sb_stemmer_list() {
    return snowball_algorithms;
}

namespace sandstore::search {
namespace {

TEST(Analysis, tokens_equal_those_of_opensearch) {
    for (const Json& recorded : read_recorded_cases("analysis/analyze_cases.jsonl")) {
        expect_recorded(recorded, [&] {
            const Json& request = recorded.get("request");
            const Json reply =
                recorded.find("analysis") || recorded.find("mappings")
                    ? Mapping::make(recorded.get("mappings"), AnalyzerSet::make(recorded.get("analysis")))
                          ->analyze(request)
                    : analyze_request(request);
            Json tokens = Json::array();
            for (const Json& token : reply.get("tokens").items()) {
                std::string line;
                for (const Json::Member& member : token.members()) str_append(&line, "/", member.value.text());
                tokens.push(line.substr(1));
            }
            return tokens;
        });
    }
}

TEST(Analysis, word_boundaries_pass_the_unicode_test) {
    const char* source = std::getenv("SANDSTORE_SOURCE_DIR");
    std::ifstream file(str_cat(source != nullptr ? source : ".", "/tests/search/analysis/word_break_cases.txt"));
    size_t count = 0;
    for (std::string line; std::getline(file, line);) {
        std::string text;
        std::vector<size_t> expected;
        for (const std::string& word : split_list(line.substr(0, line.find_first_of("\t#")), ' ')) {
            if (word == "÷") {
                expected.push_back(text.size());
            } else if (word != "×") {
                append_character(&text, static_cast<char32_t>(std::stoul(word, nullptr, 16)));
            }
        }
        if (text.empty()) continue;
        std::vector<size_t> actual = {0};
        while (actual.back() < text.size()) actual.push_back(next_word_segment(text, actual.back()).end);
        EXPECT_EQ(actual, expected) << line;
        ++count;
    }
    EXPECT_GT(count, 1000U);
}

TEST(Analysis, normalize_applies_only_filters_of_single_characters) {
    const auto set = AnalyzerSet::make(Json::parse(
        R"({"analyzer.a.tokenizer": "standard", "analyzer.a.filter": ["lowercase", "asciifolding", "porter_stem"]})"));
    EXPECT_EQ(set->find("a")->normalize("Café Runners*"), "cafe runners*");
}

TEST(Analysis, patterns_that_only_re2_accepts_keep_working) {
    const Json reply = analyze_request(Json::parse(R"j({"text": "aβ", "tokenizer": "keyword", "filter": [
        {"type": "pattern_replace", "pattern": "(?P<g>\\p{Greek})", "replacement": "<${g}>"}]})j"));
    EXPECT_EQ(reply.get("tokens").items().at(0).get("token").text(), "a<β>");
}

TEST(Analysis, nested_repetitions_do_not_backtrack) {
    const std::string text(20'000, 'a');
    const Json tokenizer = Json::object({{"type", "pattern"}, {"pattern", "(a*)*(a|aa)+b"}});
    const Json reply = analyze_request(Json::object({{"text", text}, {"tokenizer", tokenizer}}));
    EXPECT_EQ(reply.get("tokens").items().at(0).get("token").text(), text);
}

TEST(Analysis, a_later_snowball_is_refused_because_its_stems_differ) {
    const Json analysis = Json::parse(R"({"analyzer.default": {"tokenizer": "standard", "filter": "stem"},
                                          "filter.stem": {"type": "stemmer", "language": "german"}})");
    const Json mappings = Json::parse(R"({"properties": {"f": {"type": "text"}}})");
    const auto with_version_2 = Mapping::make(mappings, AnalyzerSet::make(analysis));
    snowball_algorithms[1] = "dutch_porter";
    const auto with_version_3 = Mapping::make(mappings, AnalyzerSet::make(analysis));
    snowball_algorithms[1] = nullptr;
    Json new_fields;
    EXPECT_TRUE(with_version_2->check(Json::object({{"f", "Häuser"}}), &new_fields));
    EXPECT_THROW(with_version_3->check(Json::object({{"f", "Häuser"}}), &new_fields), Error);
    EXPECT_THROW(with_version_3->analyze(Json::object({{"text", "Häuser"}})), Error);
}

TEST(Analysis, explain_shows_each_stage) {
    const Json detail = analyze_request(Json::parse(R"({"text": "<b>Runs</b>", "explain": true, "attributes": ["x"],
        "char_filter": ["html_strip"], "tokenizer": "keyword", "filter": ["lowercase", "porter_stem"]})"))
                            .get("detail");
    EXPECT_EQ(detail.get("charfilters").dump(), R"([{"name":"html_strip","filtered_text":["Runs"]}])");
    EXPECT_EQ(detail.get("tokenfilters").items().at(1).dump(),
              R"({"name":"porter_stem","tokens":[{"token":"run","start_offset":3,"end_offset":11,"type":"word",)"
              R"("position":0}]})");
}

TEST(Analysis, missing_features_and_excessive_output_are_refused) {
    const std::pair<std::string, std::string_view> cases[] = {
        {R"("analyzer": "thai")", "does not support the [thai] analyzer"},
        {R"("tokenizer": "standard", "filter": [{"type": "stop", "stopwords": "_klingon_"}])", "does not support"},
        {R"("tokenizer": "standard", "filter": [{"type": "synonym", "synonyms_path": "x"}])", "does not support"},
        {R"j("tokenizer": {"type": "pattern", "pattern": "(a)\\1"})j", "does not support backreferences"},
        {R"j("tokenizer": {"type": "pattern", "pattern": "(?>a)"})j", "does not support atomic groups"},
        {R"j("tokenizer": {"type": "pattern", "pattern": "(ab)++"})j", "does not support a possessive"},
        {R"j("tokenizer": {"type": "pattern", "pattern": "(?=(a))"})j", "does not support a capturing group"},
        {R"j("tokenizer": {"type": "pattern", "pattern": "(?<=a+)"})j", "does not support an unbounded"},
        {R"j("tokenizer": {"type": "pattern", "pattern": "(?:a{999}){999}"})j", "too many repetitions"},
        {R"j("tokenizer": {"type": "pattern", "pattern": "[a"})j", "Unclosed character class"},
        {R"j("tokenizer": {"type": "simple_pattern", "pattern": "a&b"})j", "does not support the operators"},
        {R"("tokenizer": {"type": "edge_ngram", "max_gram": 20000}, "filter": ["reverse"])", "more than"},
        {R"("tokenizer": "ngram")", "index.analyze.max_token_count"},
    };
    for (const auto& [members, message] : cases) {
        try {
            analyze_request(Json::parse(str_cat("{", members, R"(, "text": "b)", std::string(12000, 'a'), "\"}")));
            ADD_FAILURE() << members;
        } catch (const Error& error) {
            EXPECT_NE(error.reason.find(message), std::string::npos) << members << ": " << error.reason;
        }
    }
}

}  // namespace
}  // namespace sandstore::search

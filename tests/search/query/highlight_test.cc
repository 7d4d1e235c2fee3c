#include <gtest/gtest.h>

#include "search/highlight/highlighter.h"
#include "search/mapping/mapping.h"
#include "search/query/query.h"
#include "tests/search/kit/recorded_cases.h"

namespace sandstore::search {
namespace {

Json highlight_document(const Mapping& mapping, const Json& document, const Json& request, size_t size_max = 10000) {
    Budget budget;
    QueryContext context;
    context.mapping = &mapping;
    context.budget = &budget;
    const QueryPtr query = parse_query(request.get("query"), context);
    return Highlighter(request.get("highlight"), *query, context, size_max).highlight(document, &budget);
}

TEST(Highlight, fragments_equal_those_of_opensearch) {
    for (const Json& recorded : read_recorded_cases("query/highlight_cases.jsonl")) {
        const auto mapping = Mapping::make(recorded.get("mappings"), AnalyzerSet::make(recorded.get("analysis")));
        for (const Json& step : recorded.get("steps").items()) {
            expect_recorded(step, [&] { return highlight_document(*mapping, recorded.get("document"), step); });
        }
    }
}

TEST(Highlight, many_candidates_do_not_fail_the_search) {
    const auto mapping = Mapping::make(Json::parse(R"({"properties": {"t": {"type": "text"}}})"));
    const auto highlighted = [&](const std::string& text, const Json& query) {
        const Json request = Json::object({{"query", query}, {"highlight", Json::parse(R"({"fields": {"t": {}}})")}});
        return highlight_document(*mapping, Json::object({{"t", text}}), request, SIZE_MAX / 2).dump();
    };
    const auto phrase = [](const std::string& text) {
        return Json::object({{"match_phrase", Json::object({{"t", text}})}});
    };
    const auto repeated = [](size_t count) {
        std::string text;
        while (count-- > 0) text += "a ";
        return text;
    };
    // A term that the phrase repeats counts once, so the end of the text is reached.
    EXPECT_NE(highlighted(repeated(20'000) + "z", phrase(repeated(100) + "z")).find("<em>z</em>"), std::string::npos);
    EXPECT_NE(highlighted("z " + repeated(1'100'000), phrase("z a")).find("<em>z</em> <em>a</em> a"),
              std::string::npos);
}

TEST(Highlight, excerpts_find_a_match_anywhere_and_analyze_little) {
    const auto mapping = Mapping::make(Json::parse(R"({"properties": {"t": {"type": "text"}}})"));
    std::string filler;
    while (filler.size() < 12'000) filler += "the red hen ";
    for (const auto& [query, text] : {std::pair{"fox", "FOX"},
                                      {"\"red fox\"", "red fox"},
                                      {"fo*", "Fox"},
                                      {"лиса", "ЛИСА"},
                                      {"the fox", "fox"},
                                      {"vxien~1", "Vixen"},
                                      {"viexn~1", "vixen"},
                                      {"ixen~1", "vixen"},
                                      {"foxgvloe~2", "foxglove"},
                                      {"ox~1", "fox"},
                                      {"a_b*", "a_bc"},
                                      {"b52s~1", "b52"}}) {
        Json request = Json::parse(
            R"({"highlight": {"options": {"excerpts": true}, "number_of_fragments": 2, "fields": {"t": {}}}})");
        request["query"]["simple_query_string"].add("query", query);
        const std::string last_word = std::string(text).substr(std::string_view(text).rfind(' ') + 1);
        for (size_t at = 0; at <= filler.size(); at += at >= 1000 && at < 1200 ? 4 : 200) {
            const Json document = Json::object({{"t", std::string(filler).insert(at, str_cat(text, " "))}});
            // The limit would refuse the whole text.
            EXPECT_NE(highlight_document(*mapping, document, request, 4000).dump().find(last_word + "</em>"),
                      std::string::npos)
                << query << " " << at;
        }
    }
}

TEST(Highlight, long_fields_and_unknown_options_are_refused) {
    const auto mapping = Mapping::make(Json::parse(R"({"properties": {"t": {"type": "text"}}})"));
    const Json document = Json::object({{"t", "fox one fox"}});
    Json request = Json::parse(R"({"query": {"match": {"t": "fox"}}, "highlight": {"fields": {"t": {}}}})");
    EXPECT_THROW(highlight_document(*mapping, document, request, 10), Error);
    request["highlight"]["max_analyzer_offset"] = 5;
    EXPECT_EQ(highlight_document(*mapping, document, request, 10).dump(), R"({"t":["<em>fox</em> one fox"]})");
    for (const char* options : {R"({"colour": 1})", R"({"fields": {"t": {"encoder": "html"}}})", R"({"type": "x"})",
                                R"({"pre_tags": ["<b>"]})", R"({"highlight_query": {"x": {}}})"}) {
        EXPECT_THROW(Highlighter::validate(Json::parse(options)), Error) << options;
    }
}

}  // namespace
}  // namespace sandstore::search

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

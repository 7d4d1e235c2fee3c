// Compares searches that can take a shortcut with equivalent ones that cannot.
#include <gtest/gtest.h>

#include "tests/search/phases/test_index.h"

namespace sandstore::search {
namespace {

// Segments of 100 documents. The third has deletes, the fourth multiple values, and the last two missing values.
TestIndex index_for_shortcuts() {
    TestIndex index(1, R"({"properties": {"k": {"type": "keyword"}, "n": {"type": "long"}, "t": {"type": "text"}}})");
    TestShard& data = index.replicas[0]->data;
    for (int number = 0; number < 500; ++number) {
        Json source = Json::object({{"t", str_cat(number % 7 != 0 ? "common" : "", number % 23 == 0 ? " rare" : "")}});
        const int values = number < 300 ? 1 : number % (number < 400 ? 3 : 2);
        for (int value = 0; value < values; ++value) {
            source["k"].push(str_cat(number % 5 < 2 ? "a" : "b", (number + value) % 4));
            source["n"].push((number + value) * 37 % 100);
        }
        data.put(str_cat(number), source.dump());
        if (number / 100 == 2 && number % 3 == 0) data.remove(str_cat(number));
        if (number % 100 == 99) data.end_segment();
    }
    return index;
}

TEST(SearchPhases, counting_without_visiting_gives_the_hits_and_totals_of_a_full_scan) {
    TestIndex index = index_for_shortcuts();
    for (const char* query : {
             R"({"prefix": {"k": "a"}})",
             R"({"terms": {"t": ["common", "rare"]}})",
             R"({"constant_score": {"filter": {"wildcard": {"k": "*1"}}, "boost": 3}})",
             R"({"bool": {"filter": [{"prefix": {"k": "b"}}, {"range": {"n": {"lt": 60}}},
                                    {"term": {"t": "common"}}]}})",
             R"({"bool": {"must": {"exists": {"field": "n"}}, "must_not": {"term": {"k": "a1"}}}})",
             R"({"bool": {"filter": {"prefix": {"k": "a"}}, "should": {"prefix": {"t": "ra"}}}})",
             R"({"bool": {"filter": {"exists": {"field": "k"}}, "must": {"term": {"t": "rare"}}}})",
         }) {
        const Json all = index.search(str_cat(R"({"size": 500, "_source": false, "query": )", query, "}"));
        const HitIds ids = ids_of(all);
        for (const size_t size : {0, 3, 50}) {
            for (const size_t limit : {size_t{1}, size_t{80}, ids.size() - 1, ids.size(), size_t{10'000}}) {
                const std::string body =
                    str_cat(R"({"size": )", size, R"(, "track_total_hits": )", limit, R"(, "query": )", query, "}");
                SCOPED_TRACE(body);
                const Json response = index.search(body);
                EXPECT_EQ(ids_of(response), HitIds(ids.begin(), ids.begin() + std::min(size, ids.size())));
                const Json& total = response.get("hits").get("total");
                EXPECT_EQ(total.get("value"), Json(std::min(ids.size(), limit)));
                EXPECT_EQ(total.get("relation").text(), ids.size() > limit ? "gte" : "eq");
            }
        }
    }
}

TEST(SearchPhases, a_rare_and_a_common_term_score_as_in_a_long_disjunction) {
    TestIndex index = index_for_shortcuts();
    const auto hits_of = [&](const char* first, const char* second, int unscored_clauses) {
        Json body = Json::object({{"size", 500}, {"_source", false}});
        Json& clauses = body["query"]["bool"]["should"];
        for (const char* term : {first, second}) clauses.push(Json())["term"]["t"] = term;
        for (int clause = 0; clause < unscored_clauses; ++clause) {
            clauses.push(Json())["terms"] = Json::object({{"t", Json::array({"rare", clause})}, {"boost", 0}});
        }
        return index.search(body.dump()).get("hits").dump();
    };
    EXPECT_EQ(hits_of("rare", "common", 0), hits_of("rare", "common", 6));
    EXPECT_EQ(hits_of("common", "rare", 0), hits_of("common", "rare", 6));
}

TEST(SearchPhases, facets_of_whole_batches_equal_those_of_single_documents) {
    TestIndex index = index_for_shortcuts();
    for (const char* missing : {"", R"(, "missing": "a1")"}) {
        const auto facets_with = [&](const char* filter) {
            const std::string body = str_cat(R"({"query": {"match": {"t": "common rare"}}, "aggs": {"k": {
                "aggs": {"n": {"stats": {"field": "n"}}, "top": {"top_hits": {}}}, "terms": {"field": "k")",
                                             missing, filter, "}}}}");
            return index.search(body).get("aggregations").dump();
        };
        EXPECT_EQ(facets_with(""), facets_with(R"(, "exclude": ["absent"])"));
    }
}

}  // namespace
}  // namespace sandstore::search

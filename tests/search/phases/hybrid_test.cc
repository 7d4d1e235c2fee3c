// The OpenSearch that records the other cases lacks the plugin with hybrid queries. The scores here are computed from
// the definitions of the techniques.
#include <gtest/gtest.h>

#include <cmath>

#include "tests/search/phases/test_index.h"

namespace sandstore::search {
namespace {

// The first part scores a document by its field `a`, and the second by `b`.
class Hybrid : public testing::TestWithParam<size_t> {
 protected:
    void SetUp() override {
        const char* sources[] = {R"({"a": 1})", R"({"a": 2, "b": 4})", R"({"a": 5, "b": 3})", R"({"b": 12})", "{}"};
        for (size_t id = 0; id < std::size(sources); ++id) {
            index_.replicas[id % GetParam()]->data.put(str_cat(id), sources[id]);
        }
    }

    Json search(const std::string& processor, const std::string& more = "", const std::string& options = "") {
        const auto part = [](const char* field) {
            return str_cat(R"({"function_score": {"query": {"exists": {"field": ")", field,
                           R"("}}, "field_value_factor": {"field": ")", field, R"("}}})");
        };
        const std::string pipeline = str_cat(
            R"("search_pipeline": {"phase_results_processors": [{"normalization-processor": {)", processor, "}}]},");
        return index_.search(str_cat("{", processor == "none" ? "" : pipeline, more, R"("query": {"hybrid": {)",
                                     options, R"("queries": [)", part("a"), ",", part("b"), "]}}}"));
    }

    void expect_hits(const Json& response, const HitIds& ids, const std::vector<double>& scores) {
        ASSERT_EQ(ids_of(response), ids);
        for (size_t at = 0; at < scores.size(); ++at) {
            const Json& hit = response.get("hits").get("hits").items()[at];
            EXPECT_NEAR(hit.get("_score").as_double(""), scores[at], 1e-6) << at;
            EXPECT_EQ(hit.find("sort"), nullptr);
        }
        EXPECT_EQ(index_.shards_with_contexts(), 0U);
    }

    TestIndex index_{GetParam(), R"({"properties": {"a": {"type": "long"}, "b": {"type": "long"}}})"};
};

TEST_P(Hybrid, scores_are_normalized_over_all_shards_and_combined) {
    const Json response = search("", R"("aggs": {"sum": {"sum": {"field": "b"}}},)");
    expect_hits(response, {"2", "3", "1", "0"}, {1.001 / 2, 0.5, (0.25 + 1.0 / 9) / 2, 0.001 / 2});
    EXPECT_EQ(response.get("hits").get("total").get("value").text(), "4");
    EXPECT_NEAR(response.get("hits").get("max_score").as_double(""), 1.001 / 2, 1e-6);
    EXPECT_EQ(response.get("aggregations").get("sum").get("value").text(), "19.0");

    const double a = 1 / std::sqrt(30.0);
    const double b = 1 / 13.0;
    const std::string l2 = R"("normalization": {"technique": "l2"}, "combination": )";
    expect_hits(search(l2 + R"({"parameters": {"weights": [0.2, 0.8]}})"), {"3", "2", "1", "0"},
                {0.8 * 12 * b, a + 0.8 * 3 * b, 0.4 * a + 0.8 * 4 * b, 0.2 * a});
    expect_hits(search(l2 + R"({"technique": "geometric_mean"})"), {"3", "2", "1", "0"},
                {12 * b, std::sqrt(15 * a * b), std::sqrt(8 * a * b), a});
    expect_hits(search(l2 + R"({"technique": "harmonic_mean"})"), {"3", "2", "1", "0"},
                {12 * b, 2 / (1 / (5 * a) + 1 / (3 * b)), 2 / (1 / (2 * a) + 1 / (4 * b)), a});
}

TEST_P(Hybrid, filters_apply_before_normalization_and_pages_after_it) {
    expect_hits(search("", R"("from": 1, "size": 2,)", R"("pagination_depth": 10,)"), {"3", "1"}, {0.5});
    const std::string without_2 = R"({"bool": {"must_not": {"term": {"a": 5}}}})";
    expect_hits(search("", str_cat(R"("post_filter": )", without_2, ",")), {"1", "3", "0"}, {1.001 / 2, 0.5});
    index_.alias_filter = without_2;
    expect_hits(search(""), {"1", "3", "0"}, {1.001 / 2, 0.5});
}

TEST_P(Hybrid, what_would_be_ranked_otherwise_is_refused) {
    const std::string cases[][3] = {{"none", "", "needs a search pipeline"},
                                    {"", R"("sort": "a",)", "[sort] with a [hybrid] query"},
                                    {"", R"("from": 1,)", "pagination_depth"},
                                    {R"("combination": {"parameters": {"weights": [1]}})", "", "number of weights"},
                                    {R"("combination": {"parameters": {"weights": [1, 1]}})", "", "sum of weights"},
                                    {R"("normalization": {"technique": "z_score"})", "", "[z_score]"}};
    for (const auto& [processor, more, message] : cases) {
        try {
            search(processor, more);
            ADD_FAILURE() << message;
        } catch (const Error& error) {
            EXPECT_NE(error.reason.find(message), std::string::npos) << error.reason;
        }
    }
}

INSTANTIATE_TEST_SUITE_P(Shards, Hybrid, testing::Values(1, 3));

}  // namespace
}  // namespace sandstore::search

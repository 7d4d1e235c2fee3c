// function_score, collapse and suggesters, where OpenSearch's recorded answers (response_test.cc) cannot serve.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "tests/search/phases/test_index.h"

namespace sandstore::search {
namespace {

constexpr int kRankedDocuments = 3000;

// Document `n` has a rank that no other has, and shares its group with at most one other.
void fill_ranked(TestIndex* index) {
    for (int n = 0; n < kRankedDocuments; ++n) {
        const int rank = n * 7919 % kRankedDocuments;
        const Json input = Json::object({{"input", str_cat("item ", char('a' + n % 26))}, {"weight", rank}});
        TestShard& shard = index->replicas[n < 2500 ? 0 : 1]->data;
        shard.put(str_cat(n), Json::object({{"rank", rank}, {"group", rank / 2}, {"c", input}}).dump());
        if (n == 200) shard.end_segment();
    }
}

TEST(Ranking, pruning_keeps_the_best_groups_completions_and_scores) {
    TestIndex index(2, R"({"properties": {"rank": {"type": "long"}, "group": {"type": "long"},
                                          "c": {"type": "completion"}}})");
    fill_ranked(&index);
    const HitIds by_rank = ids_of(index.search(R"({"sort": {"rank": "desc"}, "size": 40})"));
    HitIds first_of_groups;
    for (size_t i = 10; i < by_rank.size(); i += 2) first_of_groups.push_back(by_rank[i]);
    EXPECT_EQ(
        ids_of(index.search(R"({"sort": {"rank": "desc"}, "collapse": {"field": "group"}, "from": 5, "size": 15})")),
        first_of_groups);
    EXPECT_EQ(ids_of(index.search(R"({"size": 40, "track_total_hits": false, "query": {"function_score": {
                                      "functions": [{"linear": {"rank": {"origin": 3000, "scale": 3000}},
                                                     "weight": 3}]}}})")),
              by_rank);
    const Json response =
        index.search(R"({"suggest": {"s": {"prefix": "it", "completion": {"field": "c", "size": 40}}}})");
    HitIds completed;
    for (const Json& option : response.get("suggest").get("s").items().at(0).get("options").items()) {
        completed.push_back(option.get("_id").text());
    }
    EXPECT_EQ(completed, by_rank);
}

TEST(Ranking, random_scores_are_uniform_and_depend_only_on_the_seed) {
    TestIndex index(2, "{}");
    TestIndex other_segments(2, "{}");
    for (int n = 0; n < 200; ++n) {
        index.replicas[n % 2]->data.put(str_cat(n), "{}");
        other_segments.replicas[n % 2]->data.put(str_cat(n), "{}");
        if (n % 50 == 0) other_segments.replicas[0]->data.end_segment();
    }
    for (const char* field : {"_seq_no", "_id"}) {
        const auto body = [&](int seed) {
            return str_cat(R"({"size": 200, "query": {"function_score": {"random_score": {"field": ")", field,
                           R"(", "seed": )", seed, "}}}}");
        };
        const Json response = index.search(body(1));
        EXPECT_EQ(ids_of(response), ids_of(other_segments.search(body(1))));
        EXPECT_NE(ids_of(response), ids_of(index.search(body(2))));
        std::set<double> scores;
        for (const Json& hit : response.get("hits").get("hits").items()) scores.insert(hit.get("_score").as_double(""));
        ASSERT_EQ(scores.size(), 200U);
        EXPECT_LT(*scores.rbegin(), 1);
        EXPECT_NEAR(*std::next(scores.begin(), 100), 0.5, 0.15);
    }
}

TEST(Ranking, mistakes_that_opensearch_answers_with_500_get_400) {
    TestIndex index(1, R"({"properties": {"n": {"type": "long"}}})");
    index.replicas[0]->data.put("1", R"({"n": [-1, 2]})");
    index.replicas[0]->data.put("2", "{}");
    const std::pair<const char*, const char*> cases[] = {
        {R"({"collapse": {"field": "n"}})", "must be single valued"},
        {R"({"collapse": {}})", "needs a [field]"},
        {R"({"collapse": {"field": "n"}, "sort": "n", "search_after": [1]})", "in conjunction with `search_after`"},
        {R"({"query": {"function_score": {"field_value_factor": {"field": "n", "factor": 0}}}})", "Missing value"},
        {R"({"query": {"function_score": {"field_value_factor": {"field": "n", "modifier": "sqrt", "missing": 1}}}})",
         "invalid score: NaN"},
    };
    for (const auto& [body, reason] : cases) {
        try {
            index.search(body);
            ADD_FAILURE() << body;
        } catch (const Error& error) {
            EXPECT_EQ(error.status, 400) << body;
            EXPECT_NE(error.to_json().dump().find(reason), std::string::npos) << error.to_json().dump();
        }
    }
}

TEST(Ranking, terms_of_deleted_documents_are_not_suggested) {
    TestIndex index(1, R"({"properties": {"t": {"type": "text"}}})");
    index.replicas[0]->data.put("1", R"({"t": "secret"})");
    index.replicas[0]->data.put("2", R"({"t": "secrets"})");
    index.replicas[0]->data.end_segment();
    index.replicas[0]->data.remove("1");
    const Json response = index.search(R"({"suggest": {"s": {"text": "secre", "term": {"field": "t"}}}})");
    EXPECT_EQ(response.get("suggest").get("s").items().at(0).get("options").dump(),
              R"([{"text":"secrets","score":0.6,"freq":1}])");
}

TEST(Ranking, inner_hits_survive_the_loss_of_a_replica) {
    TestIndex index(2, R"({"properties": {"k": {"type": "keyword"}}})");
    for (const auto& replica : index.replicas) replica->data.put("1", R"({"k": "a"})");
    const std::string body = R"({"collapse": {"field": "k", "inner_hits": {"name": "all"}}})";
    const Json expected = index.search(body);
    bool has_failed = false;
    index.intercept = [&](size_t, const PhaseRequest& request) {
        if (request.kind == PhaseRequest::Kind::kExpand && !std::exchange(has_failed, true)) fail(503, "lost", "lost");
    };
    EXPECT_EQ(index.search(body).dump(), expected.dump());
    EXPECT_TRUE(has_failed);
}

}  // namespace
}  // namespace sandstore::search

// Replays query_cases.jsonl, which was recorded from OpenSearch 2.19.6. Each line creates an index, adds a
// document, or has a query with its hits or its error. An error has no "reason" where Sandstore's wording differs.
// SANDSTORE_QUERY_ANSWERS names another file.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

#include "tests/search/kit/test_shard.h"

namespace sandstore::search {
namespace {

// Scores by id.
Json search_shard(TestShard* shard, const Json& json, const Statistics* statistics = nullptr) {
    const std::shared_ptr<const ShardReader> reader = shard->reader();
    const Weight weight(parse_query(json, shard->context()), *reader, Scoring::kAll, &shard->budget, statistics);
    Json hits = Json::object();
    for (size_t segment = 0; segment < reader->segments().size(); ++segment) {
        const std::unique_ptr<Scorer> scorer = weight.scorer(segment);
        for (Batch batch; scorer->next(&batch);) {
            for (size_t i = 0; i < batch.size; ++i)
                hits.add(reader->segments()[segment].reader->id(batch.documents[i]), batch.scores[i]);
        }
    }
    return hits;
}

// An empty type if the query succeeds.
Error error_of_query(TestShard* shard, const Json& json) {
    try {
        if (shard == nullptr) check_query_syntax(json);
        if (shard != nullptr) search_shard(shard, json);
    } catch (const Error& error) {
        return error;
    }
    return {200, "", ""};
}

void check_recorded_answer(TestShard* shard, const Json& line) {
    const Json& query = line.get("query");
    shard->budget = Budget();
    const Error syntax = error_of_query(nullptr, query);
    const Error error = error_of_query(shard, query);
    ASSERT_EQ(error.type, line.get("type").text()) << error.reason;
    ASSERT_EQ(syntax.type, line.get("shard").text() == "true" ? "" : error.type) << syntax.reason;
    if (!error.type.empty()) {
        EXPECT_EQ(error.status, 400);
        EXPECT_EQ(error.reason, line.find("reason") ? line.get("reason").text() : error.reason);
        return;
    }
    const Json hits = search_shard(shard, query);
    const std::string text = describe_query(*parse_query(query, shard->context()));
    bool is_equal = hits.members().size() == line.get("hits").members().size();
    for (const auto& [id, score] : line.get("hits").members()) {
        is_equal = is_equal && hits.find(id) && std::abs(hits.get(id).as_double(id) - score.as_double(id)) <= 1e-5;
    }
    EXPECT_TRUE(is_equal) << hits.dump() << " of " << text;
    EXPECT_EQ(text, line.find("text") ? line.get("text").text() : text);
    if (const Json* expected = line.find("explain_first")) {
        bool is_match = false;
        const Weight weight(parse_query(query, shard->context()), *shard->reader(), Scoring::kAll, &shard->budget);
        EXPECT_EQ(weight.explain(0, 0, &is_match).dump(), expected->dump());
    }
}

TEST(RecordedQueryTest, hits_scores_and_errors_equal_those_of_opensearch) {
    const char* source = std::getenv("SANDSTORE_SOURCE_DIR");
    const char* other = std::getenv("SANDSTORE_QUERY_ANSWERS");
    std::ifstream file(other ? other : str_cat(source ? source : ".", "/tests/search/query/query_cases.jsonl"));
    std::unique_ptr<TestShard> shard;
    int documents = 0;
    int queries = 0;
    for (std::string text; std::getline(file, text);) {
        SCOPED_TRACE(text);
        const Json line = Json::parse(text);
        if (const Json* mappings = line.find("mappings")) {
            shard = std::make_unique<TestShard>(mappings->dump(), line.get("settings").get("analysis").dump());
            shard->name = "books";
            documents = 0;
        } else if (const Json* document = line.find("document")) {
            shard->put(std::to_string(++documents), document->dump());
            if (documents % 3 == 0) shard->end_segment();
        } else {
            check_recorded_answer(shard.get(), line);
            ++queries;
        }
    }
    EXPECT_GT(queries, 200);
}

std::string repeated_text(std::string_view text, size_t count) {
    std::string all;
    while (count-- > 0) all += text;
    return all;
}

TEST(QueryLimitTest, costly_and_unsupported_queries_are_refused) {
    TestShard shard;
    shard.put("1", R"({"t": "a"})");
    const std::string words = repeated_text("a ", 600);
    const auto on_text = [](std::string_view kind, std::string_view text) {
        return str_cat("{\"", kind, R"(": {"t": ")", text, "\"}}");
    };
    const auto typed = [](std::string_view kind, std::string_view text) {
        return str_cat("{\"", kind, R"(": {"query": ")", text, "\"}}");
    };
    const std::pair<std::string, std::string_view> cases[] = {
        {on_text("match", words + words), "maxClauseCount is set to 1024"},
        {typed("query_string", str_cat("t:(", words, ") t:(", words, ")")), "maxClauseCount is set to 1024"},
        {str_cat(R"({"bool": {"must": [)", repeated_text(R"({"match_all": {}},)", 1024), R"({"match_all": {}}]}})"),
         "maxClauseCount"},
        {repeated_text(R"({"bool": {"must":)", 95) + R"({"match_all": {}})" + repeated_text("}}", 95),
         "nested too deeply"},
        {typed("query_string", repeated_text("(", 20'000)), "nested too deeply"},
        {typed("simple_query_string", repeated_text("a | a + ", 100)), "nested too deeply"},
        {typed("query_string", repeated_text("a", 32'001)), "exceeds max allowed length 32000"},
        {str_cat(R"({"terms": {"t": [)", repeated_text("1,", 65'536), "1]}}"), "allowed maximum of [65536]"},
        {on_text("regexp", repeated_text("a", 1001)), "allowed maximum of [1000]"},
        {on_text("regexp", repeated_text("(", 900)), "nested groups"},
        {on_text("regexp", "(a{999}){999}"), "too complex"},
        {on_text("wildcard", repeated_text("*a", 3000)), "too long"},
        {typed("query_string", "/a~bc/"), "Sandstore does not support the operators [~] and [&]"},
        {R"({"function_score": {"script_score": {"script": "1 +"}}})", "compile error"},
        {R"({"terms": {"t": {"index": "a", "id": "1", "path": "p"}}})", "Sandstore does not support a terms lookup"},
    };
    for (const auto& [query, reason] : cases) {
        const Error error = error_of_query(&shard, Json::parse(query));
        EXPECT_EQ(error.status, 400) << reason;
        EXPECT_NE(error.reason.find(reason), std::string::npos) << error.reason.substr(0, 200);
    }
    shard.budget = Budget(10'000);
    EXPECT_EQ(error_of_query(&shard, Json::parse(on_text("match", words))).status, 429);
    shard.budget = Budget(Budget::kMemoryBytesDefault, [] { return true; });
    EXPECT_EQ(error_of_query(&shard, Json::parse(on_text("match", repeated_text("a", 70'000)))).type, Budget::kTimeout);
}

TEST(QueryStatisticsTest, merged_statistics_give_the_scores_of_one_shard) {
    const Json query = Json::parse(R"({"query_string": {"query": "t:a t:\"b c\" on:true"}})");
    const char* sources[] = {R"({"t": "a b c", "on": true})", R"({"t": "a a", "on": false})",
                             R"({"t": "b c d e", "on": true})"};
    TestShard whole;
    TestShard parts[2];
    for (size_t i = 0; i < 3; ++i) {
        whole.put(std::to_string(i), sources[i]);
        parts[i % 2].put(std::to_string(i), sources[i]);
    }
    Statistics merged;
    for (TestShard& part : parts) {
        std::string bytes;
        ByteWriter out(&bytes);
        Statistics::collect(parse_query(query, part.context()), *part.reader(), &part.budget).encode(&out);
        ByteReader in(bytes);
        merged.merge(Statistics::decode(&in));
    }
    Json hits = search_shard(&parts[0], query, &merged);
    hits.add("1", search_shard(&parts[1], query, &merged).get("1"));
    EXPECT_EQ(hits, search_shard(&whole, query));
    EXPECT_NE(hits.get("1"), search_shard(&parts[1], query).get("1"));
}

TEST(TermsLookupTest, lookups_are_found_and_replaced_by_values) {
    Json body = Json::parse(R"({"query": {"terms": {"a": {"index": "i", "id": 1, "path": "u.v", "routing": "r"}}},
        "aggs": {"t": {"terms": {"field": "a", "order": {"_key": "asc"}}},
                 "f": {"filter": {"terms": {"b": {"index": "j", "id": "2", "path": "w"}}}}}})");
    const std::vector<TermsLookup> lookups = find_terms_lookups(body);
    ASSERT_EQ(lookups.size(), 2U);
    EXPECT_EQ(lookups[0].index + lookups[0].id + lookups[0].path + lookups[0].routing, "i1u.vr");
    substitute_terms_lookups(&body,
                             {Json::parse(R"({"u": [{"v": [1, null]}, {"v": "x", "vv": 0}], "u.v": 3})"), Json()});
    EXPECT_EQ(body.get("query").dump(), R"({"terms":{"a":[1,"x",3]}})");
    EXPECT_EQ(body.get("aggs").get("f").dump(), R"({"filter":{"terms":{"b":[]}}})");
}

TEST(NamedQueryTest, names_come_in_the_order_of_opensearch) {
    TestShard shard;
    shard.put("1", R"({"t": "a"})");
    std::string names;
    for (const auto& [name, query] : named_queries(shard.parse(R"({"bool": {"_name": "top", "should": [
            {"term": {"t": {"value": "a", "_name": "zeta"}}}, {"match_all": {"_name": "alpha"}}]}})"))) {
        str_append(&names, name, '=', describe_query(*query), ';');
    }
    EXPECT_EQ(names, "zeta=t:a;top=t:a *:*;alpha=*:*;");
}

}  // namespace
}  // namespace sandstore::search

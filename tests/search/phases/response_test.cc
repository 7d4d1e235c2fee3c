#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>

#include "tests/search/kit/recorded_cases.h"
#include "tests/search/phases/test_index.h"

namespace sandstore::search {
namespace {

// OpenSearch's order of the members of `fields` and of a filtered source is that of a hash table.
void sort_unordered_members(Json* json, bool is_unordered) {
    if (is_unordered) std::ranges::sort(json->members(), {}, &Json::Member::key);
    for (Json& item : json->items()) sort_unordered_members(&item, is_unordered);
    for (auto& [key, value] : json->members()) {
        sort_unordered_members(&value, is_unordered || key == "_source" || key == "fields");
    }
}

// Replaces the numbers in `actual` that are within a relative `tolerance` of those in `expected` with the latter.
void adopt_close_numbers(const Json& expected, double tolerance, Json* actual) {
    if (expected.is_number() && actual->is_number()) {
        const double wanted = expected.as_double("");
        if (std::abs(actual->as_double("") - wanted) <= tolerance * std::abs(wanted)) *actual = expected;
    }
    for (size_t i = 0; i < std::min(expected.items().size(), actual->items().size()); ++i) {
        adopt_close_numbers(expected.items()[i], tolerance, &actual->items()[i]);
    }
    for (auto& [key, value] : actual->members()) adopt_close_numbers(expected.get(key), tolerance, &value);
}

// The first line has the index. A case that does not depend on the shard also runs on three, with tiny replies.
void expect_recorded_responses(std::string_view file) {
    const std::vector<Json> lines = read_recorded_cases(file);
    SearcherLimits tiny;
    tiny.fetch_bytes = 1;
    tiny.reply_bytes_max = 50;
    for (const size_t shards : {1, 3}) {
        TestIndex index(shards, lines.at(0).get("mappings").dump(), shards == 1 ? SearcherLimits() : tiny);
        size_t number = 0;
        for (const Json& document : lines[0].get("documents").items()) {
            // Neighbors share a shard, so ties break as they do on one.
            TestShard& shard = index.replicas[number++ * shards / lines[0].get("documents").items().size()]->data;
            shard.put(document.get("id").text(), document.get("source").dump(), document.get("routing").text());
            if (number == 3) shard.end_segment();
        }
        for (const Json& id : lines[0].get("deleted").items()) {
            for (const auto& replica : index.replicas) {
                replica->data.end_segment();
                replica->data.remove(id.text());
            }
        }
        for (Json recorded : std::span(lines).subspan(1)) {
            if (shards > 1 && recorded.find("one_shard") != nullptr) continue;
            sort_unordered_members(&recorded["expected"], false);
            expect_recorded(recorded, [&]() -> Json {
                UrlParameters parameters;
                for (const auto& [key, value] : recorded.get("parameters").members()) {
                    parameters.emplace_back(key, value.text());
                }
                SearchOptions options = index.new_options();
                options.uses_global_statistics = true;
                options.has_plain_total = recorded.get("parameters").find("rest_total_hits_as_int") != nullptr;
                options.has_typed_keys = recorded.get("parameters").find("typed_keys") != nullptr;
                try {
                    Json body = recorded.get("body");
                    apply_search_parameters(parameters, &body);
                    Json response = index.search(std::move(body), options);
                    EXPECT_EQ(response.get("_shards").get("failed").text(), "0");
                    for (const char* key : {"took", "timed_out", "_shards"}) response.erase(key);
                    sort_unordered_members(&response, false);
                    if (const Json* tolerance = recorded.find("tolerance")) {
                        adopt_close_numbers(recorded.get("expected"), tolerance->as_double(""), &response);
                    }
                    return response;
                } catch (const Error& error) {
                    return str_cat(error.status, " ", error.type);
                }
            });
            EXPECT_EQ(index.shards_with_contexts(), 0U) << recorded.dump();
        }
    }
}

TEST(SearchPhases, responses_equal_those_of_opensearch) {
    expect_recorded_responses("phases/search_cases.jsonl");
}

TEST(SearchPhases, function_scores_collapsing_and_suggestions_equal_those_of_opensearch) {
    expect_recorded_responses("phases/ranking_cases.jsonl");
}

TEST(SearchPhases, nested_objects_are_searched_as_in_opensearch) {
    expect_recorded_responses("phases/nested_cases.jsonl");
}

TEST(SearchPhases, ranges_nanoseconds_likeness_and_combined_buckets_equal_those_of_opensearch) {
    expect_recorded_responses("phases/feature_cases.jsonl");
}

TEST(SearchPhases, geo_points_are_searched_as_in_opensearch) {
    expect_recorded_responses("phases/geo_cases.jsonl");
}

TEST(SearchPhases, vectors_are_searched_as_in_opensearch) {
    expect_recorded_responses("phases/vector_cases.jsonl");
}

TEST(SearchPhases, an_unfiltered_source_keeps_its_bytes) {
    const std::string source = "{ \"b\": 1.50,\n \"a\": \"\\u0041\" }";
    EXPECT_EQ(SourceFilter().apply(source).dump(), source);
    EXPECT_EQ(SourceFilter::parse("b").apply(source).dump(), R"({"b":1.50})");
}

TEST(SearchPhases, an_exclusion_changes_only_the_fields_that_it_can_reach) {
    const std::string source = R"({"v":1,"rows":[[],[1]],"steps":[{},{"n":1,"m":2}]})";
    const auto without = [&](const char* pattern) { return SourceFilter{true, {}, {pattern}}.apply(source).dump(); };
    EXPECT_EQ(without("v*"), R"({"rows":[[],[1]],"steps":[{},{"n":1,"m":2}]})");
    EXPECT_EQ(without("steps.n"), R"({"v":1,"rows":[[],[1]],"steps":[{"m":2}]})");
    EXPECT_EQ(without("*.n"), R"({"v":1,"rows":[[1]],"steps":[{"m":2}]})");
}

TEST(SearchPhases, the_mapping_and_the_alias_limit_what_is_returned) {
    TestIndex index(1, R"({"_source": {"excludes": ["secret"]},
                           "properties": {"n": {"type": "long"}, "secret": {"type": "keyword"}}})");
    index.replicas[0]->data.put("1", R"({"n": 1, "secret": "x"})");
    index.replicas[0]->data.put("2", R"({"n": 2, "secret": "y"})");
    index.alias_filter = R"({"term": {"n": 2}})";
    const Json response = index.search(R"({"fields": ["*"], "aggs": {"all": {"global": {}}}})");
    EXPECT_EQ(response.get("hits").get("hits").dump(),
              R"([{"_index":"test","_id":"2","_score":1.0,"_source":{"n":2},"fields":{"n":[2]}}])");
    EXPECT_EQ(response.get("aggregations").dump(), R"({"all":{"doc_count":1}})");
}

TEST(SearchPhases, a_sort_format_applies_to_hits_and_to_search_after) {
    TestIndex index(1, R"({"properties": {"at": {"type": "date"}}})");
    index.replicas[0]->data.put("1", R"({"at": "2024-01-01"})");
    index.replicas[0]->data.put("2", R"({"at": "2024-03-01"})");
    const Json response = index.search(R"({"sort": {"at": {"format": "yyyyMM"}}, "search_after": ["202401"]})");
    ASSERT_EQ(ids_of(response), HitIds{"2"});
    EXPECT_EQ(response.get("hits").get("hits").items()[0].get("sort").dump(), R"(["202403"])");
}

}  // namespace
}  // namespace sandstore::search

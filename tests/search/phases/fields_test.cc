// Nested objects, geo points and vectors, where OpenSearch's recorded answers (response_test.cc) cannot serve.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <fstream>
#include <map>
#include <random>

#include "search/mapping/geo.h"
#include "tests/search/phases/test_index.h"

namespace sandstore::search {
namespace {

// 19 dimensions take both the vectorized loop and its remainder.
constexpr size_t kModelDimensions = 19;
constexpr const char* kModelMappings = R"({"properties": {
    "n": {"type": "long"}, "g": {"type": "geo_point"}, "v": {"type": "knn_vector", "dimension": 19},
    "c": {"type": "nested", "properties": {"n": {"type": "long"}, "k": {"type": "keyword"},
                                           "r": {"type": "nested", "properties": {"n": {"type": "long"}}}}}}})";

Json random_vector(std::mt19937& random) {
    Json vector = Json::array();
    for (size_t i = 0; i < kModelDimensions; ++i) vector.push(static_cast<double>(random() % 4096) / 64);
    return vector;
}

Json random_fields_document(std::mt19937& random, bool has_objects) {
    const auto below = [&](uint32_t limit) { return static_cast<int64_t>(random() % limit); };
    Json document = Json::object({{"n", below(10)}});
    if (below(5) > 0) document.add("v", random_vector(random));
    if (below(5) > 0) document.add("g", Json::array({below(361) - 180, below(181) - 90}));
    // A few documents have more objects than a matcher's window.
    for (int64_t left = !has_objects ? 0 : below(300) == 0 ? 2100 : below(6); left > 0; --left) {
        Json object = Json::object({{"n", below(100)}, {"k", str_cat(below(4))}});
        for (int64_t inner = below(5) - 2; inner > 0; --inner) object["r"].push(Json::object({{"n", below(20)}}));
        document["c"].push(std::move(object));
    }
    return document;
}

// An index, and a naive scan of the same documents.
class FieldsModel {
 public:
    // The score that a document must have. Below 0: it must not match.
    using Naive = std::function<double(const Json&)>;

    void write(int count, bool has_objects) {
        for (; count > 0; --count) {
            const std::string id = str_cat(random_() % 1000);
            if (random_() % 8 == 0) {
                shard().remove(id);
                documents_.erase(id);
            } else {
                shard().put(id, (documents_[id] = random_fields_document(random_, has_objects)).dump());
            }
        }
        shard().end_segment();
    }
    TestShard& shard() { return index_.replicas[0]->data; }

    void check() {
        check_nested();
        check_nested_aggregation();
        const Json target = random_vector(random_);
        expect(str_cat(R"({"knn": {"v": {"k": 7, "filter": {"range": {"n": {"lt": 5}}}, "vector": )", target.dump(),
                       "}}}"),
               7, [&](const Json& document) {
                   if (!document.find("v") || number(document) >= 5) return -1.0;
                   double squares = 0;
                   for (size_t i = 0; i < kModelDimensions; ++i) {
                       squares +=
                           std::pow(document.get("v").items()[i].as_double("") - target.items()[i].as_double(""), 2);
                   }
                   return 1 / (1 + squares);
               });
        expect(R"({"geo_distance": {"distance": "4000km", "g": "60,170"}})", SIZE_MAX, [](const Json& document) {
            const Json* point = document.find("g");
            return point && arc_distance_meters(parse_geo_point(*point), {60, 170}) <= 4e6 ? 1 : -1;
        });
    }

 private:
    static int64_t number(const Json& object) { return object.get("n").as_int64("n"); }

    void check_nested() {
        const std::string summed = R"({"nested": {"path": "c", "score_mode": "sum", "query": {"function_score": {
            "query": {"term": {"c.k": "1"}}, "field_value_factor": {"field": "c.n"}, "boost_mode": "replace"}}}})";
        const Naive sum = [](const Json& document) {
            double total = -1;
            for (const Json& object : document.get("c").items()) {
                if (object.get("k").text() == "1") total = std::max(total, 0.0) + static_cast<double>(number(object));
            }
            return total;
        };
        expect(summed, SIZE_MAX, sum);
        expect(str_cat(R"({"bool": {"filter": {"term": {"n": 3}}, "must": )", summed, "}}"), SIZE_MAX,
               [&](const Json& document) { return number(document) == 3 ? sum(document) : -1; });
        expect(str_cat(R"({"bool": {"should": [{"term": {"n": 3}}, )", summed, "]}}"), SIZE_MAX,
               [&](const Json& document) {
                   return number(document) == 3 ? std::max(sum(document), 0.0) + 1 : sum(document);
               });
        expect(
            R"({"bool": {"must": {"match_all": {}}, "must_not": {"nested": {"path": "c", "query": {"bool": {"filter": [
                   {"term": {"c.k": "2"}},
                   {"nested": {"path": "c.r", "query": {"range": {"c.r.n": {"lt": 9}}}}}]}}}}}})",
            SIZE_MAX, [](const Json& document) {
                for (const Json& object : document.get("c").items()) {
                    for (const Json& inner : object.get("r").items()) {
                        if (object.get("k").text() == "2" && number(inner) < 9) return -1;
                    }
                }
                return 1;
            });
    }

    void check_nested_aggregation() {
        std::map<std::string, std::pair<int64_t, int64_t>> expected;  // The objects and the documents with each key.
        for (const auto& [id, document] : documents_) {
            std::map<std::string, int64_t> counts;
            for (const Json& object : document.get("c").items()) ++counts[object.get("k").text()];
            for (const auto& [key, count] : counts)
                expected[key] = {expected[key].first + count, expected[key].second + 1};
        }
        const Json response = index_.search(R"({"size": 0, "aggs": {"c": {"nested": {"path": "c"}, "aggs": {
            "k": {"terms": {"field": "c.k"}, "aggs": {"up": {"reverse_nested": {}}}}}}}})");
        decltype(expected) actual;
        for (const Json& bucket : response.get("aggregations").get("c").get("k").get("buckets").items()) {
            actual[bucket.get("key").text()] = {bucket.get("doc_count").as_int64(""),
                                                bucket.get("up").get("doc_count").as_int64("")};
        }
        EXPECT_EQ(actual, expected);
    }

    // The query matches the `limit` best documents. It runs once in full and once with pruning.
    void expect(const std::string& query, size_t limit, const Naive& naive) {
        std::vector<double> scores;
        for (const auto& [id, document] : documents_) {
            if (const double score = naive(document); score >= 0) scores.push_back(score);
        }
        std::sort(scores.rbegin(), scores.rend());
        scores.resize(std::min(scores.size(), limit));
        ASSERT_GT(scores.size(), 5U) << query;
        for (const size_t size : {1000, 5}) {
            const Json response = index_.search(str_cat(R"({"_source": false, "track_total_hits": false, "size": )",
                                                        size, R"(, "query": )", query, "}"));
            const std::vector<Json>& hits = response.get("hits").get("hits").items();
            ASSERT_EQ(hits.size(), std::min(size, scores.size())) << query;
            for (size_t i = 0; i < hits.size(); ++i) {
                ASSERT_NEAR(hits[i].get("_score").as_double(""), scores[i], scores[i] * 1e-5) << query;
                ASSERT_NEAR(naive(documents_.at(hits[i].get("_id").text())), scores[i], scores[i] * 1e-5) << query;
            }
        }
    }

    std::mt19937 random_{1};
    TestIndex index_{1, kModelMappings};
    std::map<std::string, Json> documents_;
};

TEST(Fields, queries_agree_with_a_naive_scan_across_deletes_commits_and_merges) {
    FieldsModel model;
    model.write(800, true);
    model.shard().store().commit("");
    model.write(50, false);
    model.write(300, true);
    model.check();
    model.shard().store().commit("");
    model.write(100, true);
    model.shard().store().force_merge(1);
    model.check();
}

TEST(Fields, reads_the_fixture_of_version_1) {
    MemoryFileSystem files;
    const char* source = std::getenv("SANDSTORE_SOURCE_DIR");
    for (const char* name : {"commit", "1.seg"}) {
        std::ifstream file(str_cat(source == nullptr ? "." : source, "/tests/search/store/fixtures/v1-fields/", name));
        ASSERT_TRUE(file.is_open()) << name;
        files.replace(str_cat("index/", name), std::string(std::istreambuf_iterator<char>(file), {}));
    }
    BlockCache cache(1 << 20);
    const ShardStore store(files, cache, "index");
    const std::shared_ptr<const ShardReader> reader = store.reader();
    TestShard parser(R"({"properties": {"g": {"type": "geo_point"}, "v": {"type": "knn_vector", "dimension": 2},
                         "c": {"type": "nested", "properties": {"k": {"type": "keyword"}}}}})");
    // Of the documents "a" and "b", each query matches the second.
    for (const char* query : {R"({"nested": {"path": "c", "query": {"term": {"c.k": "z"}}}})",
                              R"({"geo_distance": {"distance": "1m", "g": "-33.9,151.2"}})",
                              R"({"knn": {"v": {"vector": [3, 4], "min_score": 1}}})"}) {
        const Weight weight(parser.parse(query), *reader, Scoring::kAll, &parser.budget);
        EXPECT_EQ(weight.count(0), 1U) << query;
        EXPECT_TRUE(weight.scorer(0)->matches(1)) << query;
    }
}

// The OpenSearch that records the other cases lacks the module with these aggregations. The cells are computed from the
// definitions of geohashes and of Web Mercator tiles.
TEST(Fields, grids_and_bounds) {
    TestIndex index(2, R"({"properties": {"g": {"type": "geo_point"}, "k": {"type": "keyword"}}})");
    index.replicas[0]->data.put("1", R"({"g": ["57.64911,10.40744", "57.65,10.41"]})");
    index.replicas[1]->data.put("2", R"({"g": "57.64,10.4"})");
    index.replicas[0]->data.put("3", R"({"g": ["-22.5,-135", "45,135"], "k": "pacific"})");
    index.replicas[1]->data.put("4", "{}");
    const std::pair<const char*, const char*> cases[] = {
        {R"("geohash_grid": {"field": "g", "precision": 2})",
         R"({"buckets":[{"key":"u4","doc_count":2},{"key":"z0","doc_count":1},{"key":"3h","doc_count":1}]})"},
        {R"("geohash_grid": {"field": "g", "precision": 11,
                            "bounds": {"top_left": "57.6495,10", "bottom_right": "57.645,11"}})",
         R"({"buckets":[{"key":"u4pruydqqvj","doc_count":1}]})"},
        {R"("geohash_grid": {"field": "g", "precision": "1000km", "size": 1})",
         R"({"buckets":[{"key":"u4p","doc_count":2}]})"},
        {R"("geohash_grid": {"field": "absent"})", R"({"buckets":[]})"},
        {R"("geotile_grid": {"field": "g", "precision": 3, "missing": "-90,180"})",
         R"({"buckets":[{"key":"3/4/2","doc_count":2},{"key":"3/7/7","doc_count":1},{"key":"3/7/2","doc_count":1},)"
         R"({"key":"3/1/4","doc_count":1}]})"},
        {R"("composite": {"sources": [{"t": {"geotile_grid": {"field": "g", "precision": 3}}}],
                         "after": {"t": "3/1/4"}})",
         R"({"after_key":{"t":"3/7/2"},"buckets":[{"key":{"t":"3/4/2"},"doc_count":2},)"
         R"({"key":{"t":"3/7/2"},"doc_count":1}]})"},
        {R"("composite": {"sources": [{"t": {"geotile_grid": {"field": "g", "precision": 3,
                         "bounds": {"top_left": "50,0", "bottom_right": "0,180"}}}}]})",
         R"({"after_key":{"t":"3/7/2"},"buckets":[{"key":{"t":"3/7/2"},"doc_count":1}]})"},
        {R"("filter": {"term": {"k": "pacific"}}, "aggs": {"b": {"geo_bounds": {"field": "g"}}})",
         R"({"doc_count":1,"b":{"bounds":{"top_left":{"lat":45.0,"lon":135.0},)"
         R"("bottom_right":{"lat":-22.5,"lon":-135.0}}}})"},
        {R"("filter": {"term": {"k": "pacific"}},
            "aggs": {"b": {"geo_bounds": {"field": "g", "wrap_longitude": false}}})",
         R"({"doc_count":1,"b":{"bounds":{"top_left":{"lat":45.0,"lon":-135.0},)"
         R"("bottom_right":{"lat":-22.5,"lon":135.0}}}})"},
        {R"("geo_bounds": {"field": "absent"})", "{}"},
        {R"("geohash_grid": {"field": "g", "precision": 13})", "400"},
        {R"("geotile_grid": {"field": "g", "precision": 30})", "400"},
        {R"("geotile_grid": {"field": "k"})", "400"},
        {R"("composite": {"sources": [{"t": {"geotile_grid": {"field": "g"}}}], "after": {"t": "7/1/128"}})", "400"},
    };
    for (const auto& [aggregation, expected] : cases) {
        try {
            const Json response = index.search(str_cat(R"({"aggs": {"a": {)", aggregation, "}}}"));
            EXPECT_EQ(response.get("aggregations").get("a").dump(), expected) << aggregation;
        } catch (const Error& error) {
            EXPECT_EQ(str_cat(error.status), expected) << aggregation << error.to_json().dump();
        }
    }
}

}  // namespace
}  // namespace sandstore::search

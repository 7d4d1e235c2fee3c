// Approximate k-NN, compared with the exact search of the same shard.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <fstream>
#include <map>
#include <random>
#include <set>

#include "search/query/code_scanner.h"
#include "search/store/paged_file.h"
#include "tests/search/kit/test_shard.h"

namespace sandstore::search {
namespace {

using Values = std::vector<float>;
using Hits = std::map<std::string, float>;

enum class Shape : uint8_t { kRandom, kUnnormalized, kClustered, kSparse };

Values vector_of(Shape shape, size_t size, std::mt19937& random) {
    std::normal_distribution<float> normal;
    const float length = std::exp(normal(random)) * 100;
    std::mt19937 cluster(random() % 12);
    Values values(size);
    for (float& value : values) {
        if (shape == Shape::kRandom) value = normal(random);
        if (shape == Shape::kUnnormalized) value = 300 + normal(random) * length;
        if (shape == Shape::kClustered) value = static_cast<float>(cluster() % 100) / 10 + normal(random);
    }
    for (int left = shape == Shape::kSparse ? 3 : 0; left > 0; --left) values[random() % size] = length / 100 + left;
    return values;
}

Json json_of(const Values& values) {
    Json array = Json::array();
    for (const float value : values) array.push(value);
    return array;
}

StoreOptions with_codes_from(uint32_t vectors) {
    StoreOptions options;
    options.coded_vectors_min = vectors;
    return options;
}

std::string vector_mapping(size_t size, std::string_view space) {
    return str_cat(R"({"type": "knn_vector", "dimension": )", size, R"(, "space_type": ")", space, R"("})");
}

Hits hits_of(TestShard& parser, const ShardReader& reader, const std::string& query) {
    Hits hits;
    const Weight weight(parser.parse(query), reader, Scoring::kAll, &parser.budget);
    for (size_t segment = 0; segment < reader.segments().size(); ++segment) {
        const std::unique_ptr<Scorer> scorer = weight.scorer(segment);
        for (Batch batch; scorer->next(&batch);) {
            for (size_t i = 0; i < batch.size; ++i) {
                hits[reader.segments()[segment].reader->id(batch.documents[i])] = batch.scores[i];
            }
        }
    }
    return hits;
}

std::string knn_of(const std::string& field, const Values& target, const std::string& options, bool is_exact) {
    const std::string knn = str_cat(R"({"knn": {")", field, R"(": {"vector": )", json_of(target).dump(), ", ", options,
                                    R"(, "method_parameters": {"exact": )", is_exact ? "true" : "false", "}}}}");
    return field == "v" ? knn : str_cat(R"({"nested": {"path": "c", "score_mode": "max", "query": )", knn, "}}");
}

// The share of the exact hits that the approximate search finds with their exact scores.
double recall_of(TestShard& shard, const std::string& field, const std::function<Values()>& next_target,
                 const std::string& options) {
    double found = 0;
    double wanted = 0;
    while (wanted < 300) {
        const Values target = next_target();
        const Hits exact = hits_of(shard, *shard.reader(), knn_of(field, target, options, true));
        const Hits hits = hits_of(shard, *shard.reader(), knn_of(field, target, options, false));
        EXPECT_EQ(hits.size(), exact.size()) << options;
        if (exact.empty()) return 0;
        for (const auto& hit : exact) found += std::ranges::count(hits, hit);
        wanted += static_cast<double>(exact.size());
    }
    return found / wanted;
}

size_t coded_segments(const ShardReader& reader) {
    return std::ranges::count_if(reader.segments(), [](const ShardSegment& segment) {
        return !segment.reader->info().vectors.empty() && segment.reader->info().vectors[0].codes_offset != 0;
    });
}

TEST(Knn, recall_holds_for_every_space_shape_and_filter) {
    for (const char* space : {"l2", "cosinesimil", "innerproduct"}) {
        for (const Shape shape : {Shape::kRandom, Shape::kUnnormalized, Shape::kClustered, Shape::kSparse}) {
            SCOPED_TRACE(str_cat(space, " ", static_cast<int>(shape)));
            std::mt19937 random(1);
            const size_t size = shape == Shape::kSparse ? 130 : 48;
            const auto next = [&] { return vector_of(shape, size, random); };
            TestShard shard(str_cat(R"({"properties": {"v": )", vector_mapping(size, space), "}}"), "null",
                            with_codes_from(100));
            for (int i = 0; i < 1500; ++i) {
                Json document = Json::object({{"n", i % 100}});
                if (i % 7 != 0) document.add("v", json_of(next()));
                shard.put(str_cat(i % 1300), document.dump());
                if (i == 700) shard.store().commit("");
                if (i == 750) shard.end_segment();
            }
            ASSERT_EQ(coded_segments(*shard.reader()), 2U);  // A file, and a segment in memory. A third is too small.
            for (const char* options : {R"("k": 10)", R"("k": 100)", R"("k": 5, "filter": {"term": {"n": 3}})",
                                        R"("k": 10, "filter": {"range": {"n": {"lt": 30}}})"}) {
                EXPECT_GE(recall_of(shard, "v", next, options), 0.97) << options;
            }
            shard.store().commit("");
            shard.store().force_merge(1);
            ASSERT_EQ(coded_segments(*shard.reader()), 1U);
            EXPECT_GE(recall_of(shard, "v", next, R"("k": 10)"), 0.97);
        }
    }
}

TEST(Knn, nested_documents_count_once_and_obey_both_kinds_of_filter) {
    std::mt19937 random(2);
    const auto next = [&] { return vector_of(Shape::kRandom, 64, random); };
    TestShard shard(str_cat(R"({"properties": {"c": {"type": "nested", "properties": {"m": {"type": "long"}, "v": )",
                            vector_mapping(64, "cosinesimil"), "}}}}"));
    for (int i = 0; i < 500; ++i) {
        Json document = Json::object({{"n", i % 4}});
        for (int left = i % 50 == 0 ? 100 : i % 5; left > 0; --left) {
            document["c"].push(Json::object({{"m", left % 3}, {"v", json_of(next())}}));
        }
        shard.put(str_cat(i), document.dump());
    }
    shard.store().commit("");
    for (int i = 0; i < 500; i += 3) shard.remove(str_cat(i));
    ASSERT_EQ(coded_segments(shard.reader()->at_level(1)), 1U);
    for (const char* options :
         {R"("k": 10)", R"("k": 10, "expand_nested_docs": true)", R"("k": 10, "filter": {"term": {"n": 2}})",
          R"("k": 10, "filter": {"term": {"c.m": 1}})"}) {
        EXPECT_GE(recall_of(shard, "c.v", next, options), 0.97) << options;
    }
}

TEST(Knn, a_tight_cluster_is_not_lost_to_the_error_of_its_common_code) {
    std::mt19937 random(5);
    const Values center = vector_of(Shape::kRandom, 64, random);
    TestShard shard(str_cat(R"({"properties": {"v": )", vector_mapping(64, "l2"), "}}"), "null", with_codes_from(100));
    for (int i = 0; i < 200; ++i) {
        Values values = vector_of(Shape::kRandom, 64, random);
        for (size_t at = 0; at < values.size(); ++at)
            values[at] = values[at] / 1000 + center[at] * (i % 2 == 0 ? 1.0F : -1.0F);
        shard.put(str_cat(i), Json::object({{"v", json_of(values)}}).dump());
    }
    ASSERT_EQ(coded_segments(*shard.reader()), 1U);
    for (int query = 0; query < 500; ++query) {
        const Values target = vector_of(Shape::kRandom, 64, random);
        const auto hits = [&](bool is_exact) {
            return hits_of(shard, *shard.reader(), knn_of("v", target, R"("k": 5)", is_exact));
        };
        const Hits exact = hits(true);
        const Hits found = hits(false);
        // The nearer cluster can be taken for the farther one only if both are about equally far away.
        if (std::stoi(exact.begin()->first) % 2 == std::stoi(found.begin()->first) % 2) {
            EXPECT_EQ(found, exact) << query;
        }
    }
}

TEST(Knn, equal_huge_and_tiny_vectors_get_the_exact_answer) {
    for (const char* space : {"l2", "cosinesimil", "innerproduct"}) {
        for (const float outlier : {1.0F, 1e-30F, 1e18F, 3e38F}) {
            TestShard shard(str_cat(R"({"properties": {"v": )", vector_mapping(32, space), "}}"), "null",
                            with_codes_from(100));
            for (int i = 0; i < 700; ++i) {
                Values values(32, 1);
                if (i % 300 == 299) values.assign(32, i == 299 ? outlier : -outlier);
                shard.put(str_cat(i), Json::object({{"v", json_of(values)}}).dump());
            }
            for (const float value : {1.0F, outlier}) {
                const auto scores = [&](bool is_exact) {
                    std::multiset<float> all;
                    const std::string query = knn_of("v", Values(32, value), R"("k": 5)", is_exact);
                    for (const auto& [id, score] : hits_of(shard, *shard.reader(), query)) all.insert(score);
                    return all;
                };
                EXPECT_EQ(scores(false), scores(true)) << space << " " << outlier << " " << value;
            }
        }
    }
}

TEST(Knn, a_query_reads_the_codes_and_few_vectors) {
    std::mt19937 random(3);
    TestShard shard(str_cat(R"({"properties": {"v": )", vector_mapping(256, "l2"), "}}"), "null", StoreOptions());
    Values target;
    for (int i = 0; i < 2000; ++i) {
        target = vector_of(Shape::kRandom, 256, random);
        shard.put(str_cat(i), Json::object({{"v", json_of(target)}}).dump());
    }
    shard.store().commit("");
    const BlockCache& cache = shard.reader()->segments()[0].reader->file().cache();
    const auto misses_of = [&](bool is_exact) {
        const uint64_t before = cache.stats().misses;
        EXPECT_EQ(hits_of(shard, *shard.reader(), knn_of("v", target, R"("k": 1)", is_exact)), (Hits{{"1999", 1}}));
        return cache.stats().misses - before;
    };
    const uint64_t approximate = misses_of(false);
    EXPECT_LT(10 * approximate, misses_of(true));
}

TEST(Knn, a_tight_cluster_is_read_by_the_page_and_not_by_the_vector) {
    std::mt19937 random(5);
    TestShard shard(str_cat(R"({"properties": {"v": )", vector_mapping(64, "l2"), "}}"), "null", with_codes_from(100));
    const auto near = [&](float center) {
        Values values = vector_of(Shape::kRandom, 64, random);
        for (float& value : values) value = center + value / 100;
        return values;
    };
    for (int i = 0; i < 12'000; ++i)
        shard.put(str_cat(i), Json::object({{"v", json_of(near(i < 6000 ? 1 : -1))}}).dump());
    shard.store().commit("");
    const Values target = near(1);
    const BlockCache& cache = shard.reader()->segments()[0].reader->file().cache();
    const auto search = [&](bool is_exact) {
        const uint64_t before = cache.stats().hits + cache.stats().misses;
        const Hits hits = hits_of(shard, *shard.reader(), knn_of("v", target, R"("k": 10)", is_exact));
        return std::pair(hits, cache.stats().hits + cache.stats().misses - before);
    };
    const auto approximate = search(false);
    const auto exact = search(true);
    EXPECT_EQ(approximate.first, exact.first);
    EXPECT_LT(approximate.second, 2 * exact.second);  // Page lookups. The best few candidates take their own.
}

TEST(Knn, vector_instructions_give_the_portable_estimates_which_rarely_exceed_the_distance) {
    using queries::CodeScanner;
    for (const size_t size : {32, 384, 5000}) {
        std::mt19937 random(4);
        TestShard shard(str_cat(R"({"properties": {"v": )", vector_mapping(size, "l2"), "}}"), "null",
                        with_codes_from(1));
        std::vector<Values> vectors;
        while (vectors.size() < kCodeBlockVectors) {
            vectors.push_back(vector_of(Shape::kRandom, size, random));
            shard.put(str_cat(vectors.size()), Json::object({{"v", json_of(vectors.back())}}).dump());
        }
        const SegmentReader& segment = *shard.reader()->segments()[0].reader;
        VectorCodes codes(segment, segment.info().vectors[0]);
        const char* block = codes.next_blocks().data();
        VectorRotation rotation(size);
        int too_high = 0;
        for (int round = 0; round < 30; ++round) {
            const Values target = vector_of(Shape::kRandom, size, random);
            CodeScanner::Distances portable;
            CodeScanner::Distances fastest;
            const auto reach = static_cast<float>(size) * 1.9F;
            EXPECT_EQ(CodeScanner(CodeMetric::kEuclidean, target, codes.mean(), &rotation).scan(block, reach, &fastest),
                      CodeScanner(CodeMetric::kEuclidean, target, codes.mean(), &rotation,
                                  CodeScanner::Instructions::kPortable)
                          .scan(block, reach, &portable));
            EXPECT_EQ(fastest, portable);
            for (size_t slot = 0; slot < vectors.size(); ++slot) {
                double distance = 0;
                for (size_t i = 0; i < size; ++i) distance += std::pow(vectors[slot][i] - target[i], 2);
                too_high += portable[slot] > distance ? 1 : 0;
                EXPECT_GT(portable[slot], distance - 9 * std::sqrt(size));
            }
        }
        EXPECT_LT(too_high, 30 * 32 * 0.025) << size;
    }
}

// The fixture holds the first 40 of these, so the function must not change.
Values fixture_vector(uint32_t number) {
    std::mt19937 random(number);
    Values values(160);
    for (float& value : values) value = static_cast<float>(random() % 10);
    return values;
}

TEST(Knn, the_codes_of_the_fixture_find_its_vectors) {
    MemoryFileSystem files;
    const char* source = std::getenv("SANDSTORE_SOURCE_DIR");
    for (const char* name : {"commit", "1.seg"}) {
        std::ifstream file(str_cat(source == nullptr ? "." : source, "/tests/search/store/fixtures/v1-codes/", name));
        ASSERT_TRUE(file.is_open()) << name;
        files.replace(str_cat("index/", name), std::string(std::istreambuf_iterator<char>(file), {}));
    }
    BlockCache cache(1 << 20);
    const ShardStore store(files, cache, "index");
    ASSERT_EQ(coded_segments(*store.reader()), 1U);
    TestShard parser(str_cat(R"({"properties": {"v": )", vector_mapping(160, "l2"), "}}"));
    for (uint32_t number = 0; number < 40; ++number) {
        EXPECT_EQ(hits_of(parser, *store.reader(), knn_of("v", fixture_vector(number), R"("k": 1)", false)),
                  (Hits{{str_cat(number), 1}}));
    }
    // A search could still succeed with another rotation, by scoring more vectors. An estimate could not.
    const SegmentReader& segment = *store.reader()->segments()[0].reader;
    VectorCodes codes(segment, segment.info().vectors[0]);
    VectorRotation rotation(160);
    queries::CodeScanner::Distances distances;
    EXPECT_EQ(queries::CodeScanner(CodeMetric::kEuclidean, fixture_vector(5), codes.mean(), &rotation)
                  .scan(codes.next_blocks().data(), 0, &distances),
              1U << 5);
}

}  // namespace
}  // namespace sandstore::search

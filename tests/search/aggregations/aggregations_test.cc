// Aggregations compared with OpenSearch's recorded responses (record.py) and with a naive computation.
// SANDSTORE_AGGREGATION_SEEDS sets the number of random runs.
#include "search/aggregations/aggregations.h"

#include <gtest/gtest.h>

#include <cmath>
#include <fstream>
#include <map>
#include <random>
#include <set>

#include "search/time/rounding.h"
#include "tests/search/kit/recorded_cases.h"
#include "tests/search/kit/test_shard.h"

namespace sandstore::search {
namespace {

using Shards = std::vector<std::unique_ptr<TestShard>>;

// Stands in for the search phases: the "hits" of a bucket are the sum of its documents' scores.
class ScoreSums : public TopHitsSource, public TopHitsMerger, public TopHitsCollector {
    std::unique_ptr<TopHitsCollector> make_collector(const Json&) override { return std::make_unique<ScoreSums>(); }
    std::unique_ptr<TopHitsSource> of_objects(const Field*, const ShardReader&) override {
        return std::make_unique<ScoreSums>();
    }
    bool needs_scores() const override { return true; }
    void collect(size_t, std::span<const uint32_t>, std::span<const uint32_t> buckets,
                 std::span<const float> scores) override {
        for (size_t at = 0; at < buckets.size(); ++at) sums_[buckets[at]] += scores[at];
    }
    std::string result(uint32_t bucket) override { return str_cat(sums_[bucket]); }
    Json merge(const Json&, const std::vector<std::string_view>& results) override {
        double sum = 0;
        for (const std::string_view result : results) sum += *parse_double(result);
        return sum;
    }

    std::map<uint32_t, double> sums_;
};

Shards make_shards(const Json& properties, const std::vector<Json>& documents, size_t count, size_t segment_documents) {
    Shards shards;
    if (count == 0) return shards;
    for (size_t at = 0; at < count; ++at) {
        shards.push_back(std::make_unique<TestShard>(Json::object({{"properties", properties}}).dump()));
        shards.back()->name = count == 1 ? "aggs-all" : str_cat("aggs-", at);
    }
    for (size_t at = 0; at < documents.size(); ++at) {
        shards[at % count]->put(str_cat(at), documents[at].dump());
        if ((at / count + 1) % segment_documents == 0) shards[at % count]->end_segment();
    }
    return shards;
}

std::vector<std::string> collect_shards(const Shards& shards, const Aggregations& aggregations, const Json& query,
                                        uint64_t memory_bytes_max = Budget::kMemoryBytesDefault) {
    std::vector<std::string> results;
    for (const auto& shard : shards) {
        Budget budget(memory_bytes_max);
        ScoreSums top_hits;
        QueryContext query_context = shard->context();
        query_context.budget = &budget;
        const auto reader = shard->reader();
        AggregationContext context;
        context.reader = reader.get();
        context.query = &query_context;
        context.top_hits = &top_hits;
        context.is_only_shard = shards.size() == 1;
        AggregationCollector collector(aggregations, context);
        const Weight weight(query.is_null() ? match_all_query() : parse_query(query, query_context), *reader,
                            Scoring::kAll, &budget);
        for (size_t segment = 0; segment < reader->segments().size(); ++segment) {
            if (query.is_null()) {
                collector.collect_all(segment);
                continue;
            }
            const auto scorer = weight.scorer(segment);
            for (Batch batch; scorer->next(&batch);)
                collector.collect(segment, {batch.documents.data(), batch.size}, batch.scores.data());
        }
        results.push_back(collector.finish());
    }
    return results;
}

Json reduce_shards(const Aggregations& aggregations, const std::vector<std::string>& results,
                   bool has_typed_keys = false) {
    Budget budget;
    ScoreSums top_hits;
    return Json::parse(
        aggregations.reduce({results.begin(), results.end()}, {&budget, &top_hits, has_typed_keys}).dump());
}

// `request` has "aggs", and may have "query" and "typed_keys".
Json aggregate(const Shards& shards, const Json& request, uint64_t memory_bytes_max = Budget::kMemoryBytesDefault) {
    try {
        const Aggregations aggregations(request.get("aggs"));
        return reduce_shards(aggregations, collect_shards(shards, aggregations, request.get("query"), memory_bytes_max),
                             request.find("typed_keys") != nullptr);
    } catch (const Error& error) {
        return Json::object({{"error", error.type}, {"reason", error.reason}});
    }
}

// Describes the first difference, or returns nothing. OpenSearch lists aggregations in the order of their hashes, so
// the order of members counts only if their values are scalars or the object is a list of buckets.
std::string difference(const Json& ours, const Json& theirs, bool is_ordered = false) {
    const auto differs = [&] { return str_cat(": ", ours.dump(), " instead of ", theirs.dump()); };
    if (ours.kind() != theirs.kind() || ours.is_integer() != theirs.is_integer() ||
        ours.items().size() != theirs.items().size() || ours.members().size() != theirs.members().size()) {
        return differs();
    }
    if (ours.is_number() && !ours.is_integer()) {
        return std::abs(ours.as_double("") - theirs.as_double("")) > 1e-9 * std::abs(theirs.as_double("")) ? differs()
                                                                                                           : "";
    }
    for (size_t at = 0; at < ours.items().size(); ++at) {
        const std::string inner = difference(ours.items()[at], theirs.items()[at]);
        if (!inner.empty()) return str_cat("[", at, "]", inner);
    }
    for (size_t at = 0; at < ours.members().size(); ++at) {
        const auto& [key, value] = theirs.members()[at];
        if ((is_ordered || !value.is_object()) && ours.members()[at].key != key) return differs();
        const std::string inner = difference(ours.get(key), value, key == "buckets");
        if (!inner.empty()) return str_cat(".", key, inner);
    }
    return ours.text() == theirs.text() ? "" : differs();
}

void expect_response(const Shards& shards, const Json& recorded, const Json& expected) {
    const Json actual = aggregate(shards, recorded);
    // Sandstore reports no line, column or Java class, and stops counting buckets at the limit.
    const std::string& reason = expected.get("reason").text();
    if (expected.find("error") != nullptr && recorded.find("has_other_reason") != nullptr) {
        EXPECT_EQ(actual.get("error").text(), expected.get("error").text()) << recorded.dump();
    } else if (reason.starts_with("[1:")) {
        EXPECT_EQ(actual.get("error").text(), expected.get("error").text()) << recorded.dump();
        EXPECT_EQ(actual.get("reason").text(), reason.substr(reason.find(' ') + 1));
    } else {
        EXPECT_EQ(difference(actual, expected), "") << shards.size() << " shards: " << recorded.get("aggs").dump();
    }
}

TEST(Aggregations, responses_equal_those_of_opensearch) {
    const char* source = std::getenv("SANDSTORE_SOURCE_DIR");
    std::ifstream file(str_cat(source != nullptr ? source : ".", "/tests/search/aggregations/fixture.json"));
    std::string text;
    std::getline(file, text, '\0');
    const Json fixture = Json::parse(text);
    const std::vector<Json> cases = read_recorded_cases("aggregations/aggregation_cases.jsonl");
    for (const size_t segment_documents : {100, 2}) {
        const auto make = [&](size_t count) {
            return make_shards(fixture.get("properties"), fixture.get("documents").items(), count, segment_documents);
        };
        const Shards one = make(1);
        const Shards three = make(3);
        Shards mixed = make(1);
        mixed.push_back(
            std::move(make_shards(fixture.get("other_properties"), fixture.get("other_documents").items(), 1, 9)[0]));
        for (const Json& recorded : cases) {
            const bool is_mixed = recorded.find("with_other") != nullptr;
            expect_response(is_mixed ? mixed : one, recorded, recorded.get("one"));
            if (!is_mixed) expect_response(three, recorded, recorded.get(recorded.find("three") ? "three" : "one"));
        }
    }
}

// Random requests on random documents, with their responses computed from the documents' JSON.
class NaiveAggregations {
 public:
    using Documents = std::vector<const Json*>;

    explicit NaiveAggregations(uint32_t seed) : random_(seed) {}

    size_t below(size_t end) { return random_() % end; }

    // "k" and "n" have few values, and "w" and "x" have many. Only "k" and "x" can have several.
    Json document() {
        Json json = Json::object({{"n", below(9)}, {"k", Json::array()}, {"x", Json::array()}});
        for (size_t left = below(4); left > 0; --left) json["k"].push(str_cat("k", below(6)));
        for (size_t left = below(3); left > 0; --left) json["x"].push(below(2000));
        if (below(5) != 0) json["w"] = str_cat("w", below(300));
        return json;
    }

    Json request(int depth, bool is_top = true) {
        const std::string any_field(1, "knwx"[below(4)]);
        const std::string number_field = below(2) == 0 ? "n" : "x";
        const char* const direction = below(2) == 0 ? "asc" : "desc";
        const std::string choices[] = {
            str_cat(R"({"sum":{"field":")", number_field, R"("}})"),
            str_cat(R"({"cardinality":{"field":")", any_field, R"("}})"),
            R"({"top_hits":{}})",
            str_cat(R"({"terms":{"field":")", any_field, R"(","shard_size":9999,"size":)", 1 + below(7),
                    R"(,"order":{")", below(2) == 0 ? "_key" : "_count", R"(":")", direction, R"("}}})"),
            str_cat(R"({"terms":{"field":")", any_field,
                    R"(","collect_mode":"breadth_first","size":3,"order":{"_key":")", direction, R"("}}})"),
            R"({"histogram":{"field":"x","interval":700,"min_doc_count":1}})",
            str_cat(R"({"missing":{"field":")", any_field, R"("}})"),
            R"({"filter":{"term":{"k":"k1"}}})",
            str_cat(R"({"composite":{"size":)", 1 + below(40), R"(,"after":{"a":"k)", below(7), R"(","b":"w)",
                    below(400), R"("},"sources":[{"a":{"terms":{"field":"k","order":")", direction,
                    R"("}}},{"b":{"terms":{"field":"w"}}}]}})"),
        };
        const size_t choice = depth == 0 ? below(3) : 3 + below(is_top ? 6 : 5);
        Json json = Json::parse(choices[choice]);
        if (depth > 0 && below(5) != 0)
            json["aggs"] = Json::object({{"a", request(depth - 1, false)}, {"b", request(0)}});
        return json;
    }

    // Every score is that of the query in the test: 1, plus 2 for the value "k2".
    static Json respond(const Json& request, const Documents& documents) {
        const auto& [type, body] = request.members()[0];
        std::map<std::string, Documents> groups;  // By a text that sorts as the key does.
        Documents kept;
        double sum = 0;
        for (const Json* document : documents) {
            const std::vector<Json> values = values_of(*document, body.get("field").text());
            std::set<std::string> keys;
            for (const Json& value : values) {
                const int number = value.is_number() ? value.as_int32("") : 0;
                sum += number;
                keys.insert(value.is_string() ? value.text()
                                              : str_format("%05d", type == "histogram" ? number / 700 * 700 : number));
            }
            if (type == "composite" && document->find("w") != nullptr) {
                for (const Json& value : values_of(*document, "k"))
                    keys.insert(composite_text(body, value.text(), document->get("w").text()));
            }
            for (const std::string& key : keys) groups[key].push_back(document);
            if (type == "filter" ? has(*document, "k1") : values.empty()) kept.push_back(document);
            if (type == "top_hits") sum += has(*document, "k2") ? 3 : 1;
        }
        if (type == "sum" || type == "top_hits") return Json::object({{type == "sum" ? "value" : "hits", sum}});
        if (type == "cardinality") return Json::object({{"value", groups.size()}});
        if (type == "filter" || type == "missing") return bucket(request, Json::object(), kept);

        std::vector<std::pair<std::string, Documents>> sorted(groups.begin(), groups.end());
        const Json& order = body.get("order");
        if (order.get("_key").text() == "desc") std::reverse(sorted.begin(), sorted.end());
        if (order.find("_count") != nullptr) {
            std::stable_sort(sorted.begin(), sorted.end(), [&](const auto& a, const auto& b) {
                return order.get("_count").text() == "asc" ? a.second.size() < b.second.size()
                                                           : a.second.size() > b.second.size();
            });
        }
        Json buckets = Json::array();
        size_t other_count = 0;
        for (const auto& [text, members] : sorted) {
            Json key = text[0] == '0' ? Json(std::stoi(text)) : Json(text);
            if (type == "histogram") key = std::stod(text);
            if (type == "composite") {
                if (text <= composite_text(body, body.get("after").get("a").text(), body.get("after").get("b").text()))
                    continue;
                key = Json::object({{"a", text.substr(1, 2)}, {"b", text.substr(3)}});
            }
            if (type != "histogram" && std::ssize(buckets.items()) == body.get("size").as_int32("")) {
                other_count += members.size();
            } else {
                buckets.push(bucket(request, Json::object({{"key", key}}), members));
            }
        }
        Json response = Json::object();
        if (type == "terms")
            response = Json::object({{"doc_count_error_upper_bound", 0}, {"sum_other_doc_count", other_count}});
        if (type == "composite" && !buckets.items().empty())
            response.add("after_key", buckets.items().back().get("key"));
        response.add("buckets", buckets);
        return response;
    }

 private:
    static std::vector<Json> values_of(const Json& document, const std::string& field) {
        const Json& value = document.get(field);
        return value.is_scalar() ? std::vector<Json>{value} : value.items();
    }
    static bool has(const Json& document, const char* keyword) {
        return document.dump().find(keyword) != std::string::npos;
    }
    static std::string composite_text(const Json& body, const std::string& a, const std::string& b) {
        const bool is_descending = body.get("sources").dump().find("desc") != std::string::npos;
        return str_cat(static_cast<char>(is_descending ? 'z' - a[1] : 'A'), a, b);
    }
    static Json bucket(const Json& request, Json json, const Documents& documents) {
        json.add("doc_count", documents.size());
        for (const auto& [name, child] : request.get("aggs").members()) json.add(name, respond(child, documents));
        return json;
    }

    std::mt19937 random_;
};

TEST(Aggregations, responses_equal_a_naive_computation) {
    const char* seeds = std::getenv("SANDSTORE_AGGREGATION_SEEDS");
    const Json properties =
        Json::parse(R"({"k":{"type":"keyword"},"w":{"type":"keyword"},"n":{"type":"long"},"x":{"type":"long"}})");
    const Json query = Json::parse(R"({"bool":{"must":{"range":{"n":{"gt":0}}},
                                       "should":{"constant_score":{"filter":{"term":{"k":"k2"}},"boost":2}}}})");
    for (uint32_t seed = 0; seed < (seeds != nullptr ? std::stoul(seeds) : 3); ++seed) {
        NaiveAggregations naive(seed);
        std::vector<Json> documents(seed % 3 == 0 ? 1500 : 400);
        for (Json& document : documents) document = naive.document();
        const Shards shards =
            make_shards(properties, documents, 1 + seed % 3, seed % 3 == 0 ? 1200 : 1 + naive.below(90));
        NaiveAggregations::Documents matches;
        for (size_t at = 0; at < documents.size(); ++at) {
            if (naive.below(10) == 0) {
                shards[at % shards.size()]->remove(str_cat(at));
            } else if (documents[at].get("n").as_int32("") > 0) {
                matches.push_back(&documents[at]);
            }
        }
        // One shard is exact with the default shard_size, which lets it leave rare terms without buckets.
        for (int run = 0; run < (shards.size() == 1 ? 34 : 30); ++run) {
            const Json request = run < 30 ? naive.request(run % 4)
                                          : Json::parse(str_cat(R"({"terms":{"field":"w","order":{"_count":"desc"},)",
                                                                R"("size":)", 1 + naive.below(40), "}}"));
            const Json actual =
                aggregate(shards, Json::object({{"query", query}, {"aggs", Json::object({{"r", request}})}}));
            ASSERT_EQ(difference(actual, Json::object({{"r", NaiveAggregations::respond(request, matches)}})), "")
                << "seed " << seed << ": " << request.dump();
        }
    }
}

TEST(Aggregations, date_histograms_and_percentiles_equal_a_naive_computation) {
    constexpr int64_t kDayMs = 86'400'000;
    std::mt19937_64 random(1);
    std::vector<Json> documents;
    std::vector<int64_t> times;
    std::vector<double> numbers;
    // Twenty days around the end of daylight saving time in 2024. Some numbers differ only in their lowest bits.
    for (int at = 0; at < 1500; ++at) {
        times.push_back(1'729'123'200'000 + static_cast<int64_t>(random() % (20 * kDayMs)));
        const auto drawn = static_cast<double>(random() % 100'000);
        numbers.push_back(at % 3 == 0 ? 1 + drawn * 1e-12 : drawn - 40'000);
        documents.push_back(Json::object({{"t", times.back()}, {"d", numbers.back()}}));
    }
    const Shards shards =
        make_shards(Json::parse(R"({"t":{"type":"date"},"d":{"type":"double"}})"), documents, 1, 1000);
    const auto respond = [&](const std::string& body) {
        return aggregate(shards, Json::parse(str_cat(R"({"aggs":{"r":)", body, "}}"))).get("r");
    };
    for (const char* zone : {"UTC", "Europe/Berlin", "Asia/Kathmandu"}) {
        for (const int64_t interval_ms : {int64_t{7'000}, kDayMs / 24, kDayMs, 3 * kDayMs}) {
            const DateRounding rounding(interval_ms, TimeZone::parse(zone), 0);
            std::map<int64_t, int64_t> expected;
            for (const int64_t time : times) ++expected[rounding.round(time)];
            const Json response = respond(str_cat(R"({"date_histogram":{"field":"t","min_doc_count":1,"time_zone":")",
                                                  zone, R"(","fixed_interval":")", interval_ms, R"(ms"}})"));
            std::map<int64_t, int64_t> actual;
            for (const Json& bucket : response.get("buckets").items()) {
                actual[bucket.get("key").as_int64("")] = bucket.get("doc_count").as_int64("");
            }
            EXPECT_TRUE(actual == expected) << zone << " " << interval_ms;
        }
    }
    std::sort(numbers.begin(), numbers.end());
    const Json response = respond(R"({"percentiles":{"field":"d","percents":[1,20,30,40,50,60,80,99]}})");
    ASSERT_EQ(response.get("values").members().size(), 8U);
    for (const auto& [percent, value] : response.get("values").members()) {
        const size_t rank = std::stoul(percent) * numbers.size() / 100;
        EXPECT_TRUE(value.as_double("") >= numbers[rank - 1] && value.as_double("") <= numbers[rank + 1]) << percent;
    }
}

TEST(Aggregations, sketches_are_accurate_bounded_and_independent_of_segments) {
    constexpr int kValues = 100'000;
    std::vector<Json> documents(100, Json::object({{"n", Json::array()}}));
    for (int value = 0; value < kValues; ++value) documents[value % 100]["n"].push(value);
    const Json properties = Json::parse(R"({"n":{"type":"long"}})");
    const Json request = Json::parse(R"({"aggs":{"c":{"cardinality":{"field":"n"}},"p":{"percentiles":{"field":"n"}},
                                         "r":{"percentile_ranks":{"field":"n","values":[30000]}}}})");
    const Shards one = make_shards(properties, documents, 1, 100);
    EXPECT_LT(collect_shards(one, Aggregations(request.get("aggs")), Json())[0].size(), 100'000U);
    const Json whole = aggregate(one, request);
    EXPECT_EQ(aggregate(make_shards(properties, documents, 1, 7), request).dump(), whole.dump());
    for (const Json& response : {whole, aggregate(make_shards(properties, documents, 3, 100), request)}) {
        EXPECT_NEAR(response.get("c").get("value").as_double(""), kValues, 0.025 * kValues);
        EXPECT_NEAR(response.get("r").get("values").get("30000.0").as_double(""), 30, 0.5);
        for (const auto& [percent, value] : response.get("p").get("values").members()) {
            EXPECT_NEAR(value.as_double("") / kValues * 100, std::stod(percent), 0.5);
        }
    }
}

TEST(Aggregations, costly_and_unsupported_requests_are_refused) {
    Json document = Json::object({{"n", Json::array()}, {"at", "2024-01-01"}});
    for (int value = 0; value < 300; ++value) document["n"].push(value);
    const Shards shards = make_shards(Json::object(), {document}, 1, 1);
    const auto nested = [](int depth, std::string_view definition) {
        std::string text = "{}";
        for (; depth > 0; --depth) text = str_cat(R"({"a":{)", definition, R"(,"aggs":)", text, "}}");
        return text;
    };
    const std::string cases[][2] = {
        {nested(33, R"("missing":{"field":"n"})"), "nested at most 32"},
        {nested(2, R"("histogram":{"field":"n","interval":1})"), "too_many_buckets_exception"},
        {nested(5, R"("terms":{"field":"n","size":1000})"), "circuit_breaking_exception"},
        {nested(1, R"("histogram":{"field":"n","interval":1e-310})"), "too_many_buckets_exception"},
        {nested(1, R"("date_histogram":{"field":"at","interval":"1ms","extended_bounds":{"min":-9e18}})"),
         "too_many_buckets"},
        {nested(1, R"("composite":{"sources":[{"s":{"terms":{"script":"1"}}}]})"), "does not support a script"},
        {nested(1, R"("sampler":{})"), "does not support the [sampler]"},
        {nested(1, R"("percentiles":{"field":"n","hdr":{}})"), "does not support the [hdr]"},
    };
    for (const auto& [aggs, expected] : cases) {
        const std::string response = aggregate(shards, Json::object({{"aggs", Json::parse(aggs)}}), 16 << 20).dump();
        EXPECT_NE(response.find(expected), std::string::npos) << aggs << ": " << response.substr(0, 300);
    }
    // A composite visits only the combinations of a document's values that are on the page.
    Json sources = Json::array();
    for (const char* name : {"a", "b", "c", "d", "e", "f"})
        sources.push(Json::object({{name, Json::parse(R"({"terms":{"field":"n"}})")}}));
    Json request;
    request["aggs"]["c"]["composite"]["sources"] = sources;
    EXPECT_EQ(aggregate(shards, request).get("c").get("after_key").dump(), R"({"a":0,"b":0,"c":0,"d":0,"e":0,"f":9})");
}

TEST(Aggregations, truncated_partial_results_are_detected) {
    const Shards shards = make_shards(Json::object(), {Json::parse(R"({"n":[1,2]})")}, 1, 1);
    const Aggregations aggregations(
        Json::parse(R"({"t":{"terms":{"field":"n"},"aggs":{"p":{"percentiles":{"field":"n"}}}}})"));
    const std::string result = collect_shards(shards, aggregations, Json())[0];
    for (size_t size = 0; size < result.size(); ++size)
        EXPECT_THROW(reduce_shards(aggregations, {result.substr(0, size)}), Error);
    EXPECT_EQ(reduce_shards(aggregations, {}).get("t").get("buckets").dump(), "[]");
}

}  // namespace
}  // namespace sandstore::search

// Search queries: the JSON of the query DSL, both query string languages, regular expressions and wildcards. A query
// is either refused as the client's error, or runs and counts the same matches with and without scores.
#include "runtime/check.h"
#include "tests/fuzz/input.h"
#include "tests/search/kit/test_shard.h"

namespace sandstore::search {
namespace {

TestShard& fuzzed_query_shard() {
    static TestShard shard(
        R"({"properties": {"t": {"type": "text"}, "k": {"type": "keyword"}, "ip": {"type": "ip"}}})");
    if (shard.reader()->doc_count() == 0) {
        shard.put("1", R"({"t": "a b a c quick fox", "k": "a", "n": [1, 5], "at": "2024-01-01", "on": true})");
        shard.put("2", R"({"t": "b a lazy dog", "k": ["ab", "caf\u00e9"], "x": 1.5, "ip": "10.0.0.1"})");
    }
    return shard;
}

void try_search_query(const Json& json) {
    TestShard& shard = fuzzed_query_shard();
    shard.budget = Budget(uint64_t{32} << 20);
    Json copy = json;
    substitute_terms_lookups(&copy, std::vector<Json>(find_terms_lookups(json).size(), json));
    try {
        check_query_syntax(copy);
        const QueryPtr query = parse_query(copy, shard.context());
        describe_query(*query);
        highlight_terms(*query);
        const Weight weight(query, *shard.reader(), Scoring::kAll, &shard.budget);
        const std::unique_ptr<Scorer> scorer = weight.scorer(0);
        uint64_t count = 0;
        for (Batch batch; scorer->next(&batch);) count += batch.size;
        SANDSTORE_CHECK(count == weight.count(0), "count=", count, " query=", json.dump());
        for (uint32_t document = 0; document < 2; ++document) {
            bool is_match = false;
            weight.explain(0, document, &is_match);
            count -= is_match ? 1 : 0;
        }
        SANDSTORE_CHECK(count == 0, "the explanations disagree with the matches: query=", json.dump());
    } catch (const Error& error) {
        SANDSTORE_CHECK(error.status == 400 || error.status == 429, "status=", error.status, " reason=", error.reason);
    }
}

}  // namespace
}  // namespace sandstore::search

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using sandstore::search::Json;
    const std::string_view text = sandstore::text_of(data, size);
    for (const char* kind : {"query_string", "simple_query_string", "regexp", "wildcard"}) {
        Json query;
        query[kind][std::string_view(kind).ends_with("string") ? "query" : "k"] = text;
        sandstore::search::try_search_query(query);
    }
    Json query;
    try {
        query = Json::parse(text);
    } catch (const sandstore::search::Error&) {
        return 0;
    }
    sandstore::search::try_search_query(query);
    return 0;
}

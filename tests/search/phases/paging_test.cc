// Compares sorting and every way of paging with a naive sort. SANDSTORE_SEARCH_SEEDS sets the number of indices.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <random>

#include "tests/search/phases/test_index.h"

namespace sandstore::search {
namespace {

// Every value is a small integer. A keyword holds it as three digits, and a double as a quarter of it.
constexpr const char* kPagingFields[] = {"long", "double", "keyword", "rising", "falling"};
constexpr const char* kPagingMappings = R"({"properties": {
    "long": {"type": "long"}, "double": {"type": "double"}, "keyword": {"type": "keyword"},
    "rising": {"type": "date", "format": "epoch_millis"}, "falling": {"type": "integer"}, "text": {"type": "text"}}})";

struct NaiveDocument {
    std::string id;
    std::map<std::string, std::vector<int>> values;
    std::vector<double> key = {};
};

Json paging_value(const std::string& field, int value) {
    if (field == "keyword") return str_format("%03d", value);
    return field == "double" ? Json(value / 4.0) : Json(value);
}

class PagingModel {
 public:
    explicit PagingModel(unsigned seed) : random_(seed), index_(1 + seed % 3, kPagingMappings) {
        const int spread = pick(2) == 0 ? 6 : 400;
        for (size_t shard = 0; shard < index_.replicas.size(); ++shard) {
            TestShard& data = index_.replicas[shard]->data;
            for (int number = 0, count = pick(4) == 0 ? pick(5) : 200 + pick(500); number < count; ++number) {
                NaiveDocument document{str_cat(shard, "-", number), {}};
                for (const char* field : {"long", "double", "keyword"}) {
                    std::vector<int>& values = document.values[field];
                    for (int n = std::max(pick(6) - 2, pick(2)); n > 0; --n) values.push_back(pick(spread));
                }
                document.values["rising"] = {number / 3};
                document.values["falling"] = {900 - number};
                Json source;
                for (auto& [field, values] : document.values) {
                    for (const int value : values) source[field].push(paging_value(field, value));
                    std::ranges::sort(values);
                }
                for (int n = pick(6); n >= 0; --n) source["text"].push(str_cat("w", pick(5)));
                data.put(document.id, source.dump());
                if (pick(10) == 0) {
                    data.remove(document.id);
                } else {
                    documents_.push_back(std::move(document));
                }
                if (pick(300) == 0) data.end_segment();
            }
        }
    }

    void check_one_search() {
        constexpr const char* kQueries[] = {R"({"match_all": {}})", R"({"match": {"text": "w1 w2"}})",
                                            R"({"term": {"text": "w3"}})", R"({"range": {"rising": {"lt": 70}}})"};
        Json body = Json::object({{"query", Json::parse(kQueries[pick(4)])}, {"_source", false}, {"size", 10'000}});
        std::map<std::string, double> scores;
        const Json all = search(body);
        for (const Json& hit : all.get("hits").get("hits").items()) {
            scores[hit.get("_id").text()] = hit.get("_score").as_double("score");
        }
        std::vector<NaiveDocument> matches;
        for (const NaiveDocument& document : documents_) {
            if (scores.contains(document.id)) matches.push_back(document);
        }
        for (int keys = pick(4); keys > 0; --keys) body["sort"].push(add_sort_key(scores, &matches));
        const bool has_sort = body.find("sort") != nullptr;
        for (NaiveDocument& match : matches) match.key.push_back(has_sort ? 0 : -scores[match.id]);
        std::ranges::stable_sort(matches, {}, &NaiveDocument::key);
        SCOPED_TRACE(body.dump());
        check_window(body, matches);
        body["size"] = 20 + pick(200);
        check_scroll(body, matches);
        if (has_sort) check_search_after(body, matches);
    }

 private:
    int pick(int count) { return static_cast<int>(random_() % count); }
    Json search(const Json& body, int64_t scroll_ms = 0) { return index_.search(body, index_.new_options(scroll_ms)); }

    Json add_sort_key(std::map<std::string, double>& scores, std::vector<NaiveDocument>* matches) {
        const double sign = pick(2) == 0 ? 1 : -1;
        Json options = Json::object({{"order", sign > 0 ? "asc" : "desc"}});
        if (pick(6) == 0) {
            for (NaiveDocument& match : *matches) match.key.push_back(sign * scores[match.id]);
            return Json::object({{"_score", options}});
        }
        constexpr const char* kModes[] = {"min", "max", "sum", "avg", "median"};
        const std::string field = kPagingFields[pick(5)];
        int mode = sign > 0 ? 0 : 1;
        if (pick(2) == 0) options["mode"] = kModes[mode = pick(field == "keyword" ? 2 : 5)];
        const int replacement = pick(8);
        const int missing = pick(3);
        if (missing > 0) options["missing"] = missing == 1 ? "_first" : paging_value(field, replacement);
        for (NaiveDocument& match : *matches) {
            const std::vector<int>& values = match.values[field];
            if (values.empty()) {
                match.key.push_back(missing == 2 ? sign * replacement : missing == 1 ? -HUGE_VAL : HUGE_VAL);
                continue;
            }
            const double sum = std::accumulate(values.begin(), values.end(), 0.0);
            const double by_mode[] = {1.0 * values.front(), 1.0 * values.back(), sum,
                                      sum / static_cast<double>(values.size()),
                                      (values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2.0};
            match.key.push_back(sign * (field == "double" ? by_mode[mode] : std::floor(by_mode[mode] + 0.5)));
        }
        return Json::object({{field, options}});
    }

    static HitIds slice_of(const std::vector<NaiveDocument>& matches, size_t from, size_t size) {
        HitIds ids;
        for (size_t at = from; at < matches.size() && ids.size() < size; ++at) ids.push_back(matches[at].id);
        return ids;
    }

    void check_window(Json body, const std::vector<NaiveDocument>& matches) {
        for (const int limit : {-1, 3, 10'000}) {
            const int from = pick(2) * pick(30);
            const int size = 1 + pick(15);
            body["from"] = from;
            body["size"] = size;
            body["track_total_hits"] = limit;
            const Json response = search(body);
            EXPECT_EQ(ids_of(response), slice_of(matches, from, size)) << from << " " << size << " " << limit;
            if (limit < 0) continue;
            const Json& total = response.get("hits").get("total");
            EXPECT_EQ(total.get("value"), Json(std::min<size_t>(matches.size(), limit)));
            EXPECT_EQ(total.get("relation").text(), matches.size() > static_cast<size_t>(limit) ? "gte" : "eq");
        }
    }

    void check_scroll(const Json& body, const std::vector<NaiveDocument>& matches) {
        const bool repeats_first_id = pick(2) == 0;
        const Json first = search(body, 60'000);
        HitIds ids;
        for (Json page = first; !ids_of(page).empty() && ids.size() <= matches.size();) {
            EXPECT_EQ(page.get("hits").get("total").get("value"), Json(matches.size()));
            ids = ids_of(page, ids);
            page = index_.scroll(repeats_first_id ? first : page);
        }
        EXPECT_EQ(ids, slice_of(matches, 0, SIZE_MAX));
        index_.scroll(first, 0);
        EXPECT_EQ(index_.shards_with_contexts(), 0U);
    }

    // search_after continues behind all documents that tie with the last hit.
    void check_search_after(Json body, const std::vector<NaiveDocument>& matches) {
        body["track_total_hits"] = false;
        const size_t size = body.get("size").as_int32("size");
        for (size_t from = 0; from < matches.size();) {
            const Json response = search(body);
            ASSERT_EQ(ids_of(response), slice_of(matches, from, size)) << body.dump();
            const Json* values = response.get("hits").get("hits").items().back().find("sort");
            if (values == nullptr) return;  // Descending score alone is the default order.
            body["search_after"] = *values;
            from = std::min(from + size, matches.size());
            while (from < matches.size() && matches[from].key == matches[from - 1].key) ++from;
        }
    }

    std::mt19937 random_;
    TestIndex index_;
    std::vector<NaiveDocument> documents_;  // By shard, then in write order: as ties are broken.
};

TEST(SearchPhases, sorting_and_paging_equal_a_naive_sort) {
    const char* seeds = std::getenv("SANDSTORE_SEARCH_SEEDS");
    for (int seed = 0; seed < parse_int64(seeds != nullptr ? seeds : "").value_or(3) && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        PagingModel model(seed);
        for (int search = 0; search < 15 && !HasFailure(); ++search) model.check_one_search();
    }
}

}  // namespace
}  // namespace sandstore::search

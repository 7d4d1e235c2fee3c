// Random queries on random documents, compared with a scan that shares no code with the engine. Sloppy phrases,
// synonyms and the query strings are covered by recorded_test.cc instead.
// SANDSTORE_QUERY_SEEDS sets the number of runs.
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <random>

#include "tests/search/kit/test_shard.h"

namespace sandstore::search {
namespace {

using Words = std::vector<std::string>;
constexpr double kNoMatch = -1;

// A query, and each document's score or kNoMatch.
struct ScannedQuery {
    Json json;
    std::vector<double> scores;
};

class NaiveScan {
 public:
    explicit NaiveScan(uint32_t seed) : random_(seed) {
        // The first segment has several windows. A document's id is its number in the shard.
        for (const size_t size : {4300 + below(200), 1 + below(300), size_t{1}}) {
            const size_t base = live.size();
            for (size_t i = 0; i < size; ++i) add_document();
            shard.end_segment();
            for (size_t left = below(3) == 0 ? 0 : size / 10; left > 0; --left) {
                const size_t victim = base + below(size);
                shard.remove(std::to_string(victim));
                live[victim] = false;
            }
        }
    }

    size_t below(size_t bound) { return random_() % bound; }

    ScannedQuery query(int depth) {
        const size_t kind = depth == 0 ? 0 : below(8);
        ScannedQuery made = kind < 2 ? leaf() : kind < 6 ? boolean(depth) : combination(depth);
        if (below(3) != 0) return made;
        const double boost = static_cast<double>(below(12)) / 4;
        for (double& score : made.scores) score = score < 0 ? score : score * boost;
        made.json = wrap("bool", Json::object({{"must", made.json}, {"boost", boost}}));
        return made;
    }

    TestShard shard{R"({"properties": {"f0": {"type": "text"}, "f1": {"type": "text"}, "f2": {"type": "keyword"},
                                       "n0": {"type": "long"}, "n1": {"type": "long"}, "n2": {"type": "long"}}})"};
    std::vector<bool> live;

 private:
    static Json wrap(std::string key, Json value) { return Json::object({{std::move(key), std::move(value)}}); }

    // Early words are frequent, late ones rare.
    std::string word() {
        std::string text;
        for (size_t rank = 1 + below(1 + below(1 + below(1 + below(120)))); rank > 0; rank /= 3)
            text += "abc"[rank % 3];
        return text;
    }

    void add_document() {
        Json source = Json::object();
        const size_t lengths[] = {below(30) == 0 ? 40 + below(40) : below(8), below(3), below(3)};
        for (size_t field = 0; field < 3; ++field) {
            Words& words = words_[field].emplace_back(lengths[field]);
            std::string text;
            for (std::string& each : words) str_append(&text, each = word(), ' ');
            if (field < 2 && !words.empty()) source[str_cat('f', field)] = text;
            if (field < 2) continue;
            for (const std::string& each : words) source["f2"].push(each);
            if (words.size() == 2 && words[0] == words[1]) words.pop_back();
        }
        for (size_t field = 0; field < 3; ++field) {  // Nearly sorted; random; sparse with several values.
            std::vector<int64_t>& numbers = numbers_[field].emplace_back(field == 2 ? below(3) : 1);
            for (int64_t& number : numbers) {
                number = static_cast<int64_t>(field == 0 ? live.size() / 50 + below(2) : below(100));
                source[str_cat('n', field)].push(number);
            }
        }
        shard.put(std::to_string(live.size()), source.dump());
        live.push_back(true);
    }

    template <typename Test>
    ScannedQuery constant(Json json, const Test& matches) const {
        ScannedQuery made{std::move(json), {}};
        for (size_t doc = 0; doc < live.size(); ++doc) made.scores.push_back(matches(doc) ? 1 : kNoMatch);
        return made;
    }

    std::vector<double> bm25(size_t field, const Words& phrase) const {
        double documents = 0;
        double tokens = 0;
        std::vector<double> with_word(phrase.size());
        for (const Words& words : words_[field]) {
            documents += words.empty() ? 0 : 1;
            tokens += static_cast<double>(words.size());
            for (size_t i = 0; i < phrase.size(); ++i) with_word[i] += std::ranges::count(words, phrase[i]) > 0 ? 1 : 0;
        }
        double idf = 0;
        for (const double count : with_word) idf += std::log(1 + (documents - count + 0.5) / (count + 0.5));
        std::vector<double> scores;
        for (const Words& words : words_[field]) {
            double frequency = 0;
            for (size_t at = 0; at + phrase.size() <= words.size(); ++at) {
                frequency += std::equal(phrase.begin(), phrase.end(), &words[at]) ? 1 : 0;
            }
            size_t length = field == 2 ? 1 : words.size();
            if (length >= 40) length -= (length - 24) % (length < 56 ? 2 : 4);
            const double norm = 1.2 * (0.25 + 0.75 * static_cast<double>(length) * documents / tokens);
            scores.push_back(frequency == 0 ? kNoMatch : 2.2 * idf * frequency / (frequency + norm));
        }
        return scores;
    }

    static size_t edit_distance(std::string_view a, std::string_view b) {
        if (a.empty() || b.empty()) return a.size() + b.size();
        if (a[0] == b[0]) return edit_distance(a.substr(1), b.substr(1));
        const bool is_swapped = a.size() > 1 && b.size() > 1 && a[0] == b[1] && a[1] == b[0];
        return 1 + std::min({edit_distance(a.substr(1), b), edit_distance(a, b.substr(1)),
                             edit_distance(a.substr(1), b.substr(1)),
                             is_swapped ? edit_distance(a.substr(2), b.substr(2)) : 9});
    }

    ScannedQuery term_set(size_t field) {
        const std::string name = str_cat('f', field);
        const std::string a = word();
        const std::string b = word();
        const size_t kind = below(6);
        const Json queries[] = {
            wrap("prefix", wrap(name, a)),
            wrap("wildcard", wrap(name, "?*" + a)),
            wrap("terms", wrap(name, Json::array({a, b}))),
            wrap("range", wrap(name, Json::object({{"gt", a}, {"lte", b}}))),
            wrap("fuzzy",
                 wrap(name, Json::object({{"value", a + b}, {"fuzziness", 1}, {"rewrite", "constant_score"}}))),
            wrap("exists", wrap("field", name))};
        std::map<std::string, bool> known;
        return constant(queries[kind], [&](size_t doc) {
            return std::ranges::any_of(words_[field][doc], [&](const std::string& w) {
                if (kind == 4 && !known.contains(w)) known[w] = edit_distance(w, a + b) <= 1;
                if (kind == 4) return known[w];
                const bool matches[] = {
                    w.starts_with(a), w != a && w.ends_with(a), w == a || w == b, w > a && w <= b, false, true};
                return matches[kind];
            });
        });
    }

    ScannedQuery leaf() {
        const size_t field = below(3);
        const size_t kind = below(12);
        const auto low = static_cast<int64_t>(below(110)) - 10;
        const auto high = low + static_cast<int64_t>(below(120));
        if (kind < 5) {
            const std::string text = word();
            return {wrap("term", wrap(str_cat('f', field), text)), bm25(field, {text})};
        }
        if (kind < 7) {
            Words phrase(2 + below(2));
            std::string text;
            for (std::string& each : phrase) str_append(&text, each = word(), ' ');
            return {wrap("match_phrase", wrap("f0", text)), bm25(0, phrase)};
        }
        if (kind < 9) return term_set(field);
        if (kind == 11 && field == 0) return constant(wrap("match_all", Json::object()), [](size_t) { return true; });
        if (kind == 11 && field == 1) {
            return constant(wrap("ids", wrap("values", Json::array({low, high * 41}))),
                            [&](size_t doc) { return std::cmp_equal(doc, low) || std::cmp_equal(doc, high * 41); });
        }
        const std::string name = str_cat('n', field);
        const bool is_list = below(3) == 0;
        const Json json = is_list ? wrap("terms", wrap(name, Json::array({high, low})))
                                  : wrap("range", wrap(name, Json::object({{"gte", low}, {"lt", high}})));
        return constant(json, [&](size_t doc) {
            return std::ranges::any_of(numbers_[field][doc], [&](int64_t n) {
                return is_list ? n == low || n == high : n >= low && n < high;
            });
        });
    }

    ScannedQuery boolean(int depth) {
        constexpr const char* kOccurs[] = {"should", "must", "filter", "must_not"};
        Json body;
        std::vector<double> scores(live.size());
        std::vector<size_t> optional_matches(live.size());
        const size_t kinds = 1 + below(4);
        for (size_t left = 1 + below(5); left > 0; --left) {
            const size_t occur = below(kinds);
            const ScannedQuery clause = query(depth - 1);
            body[kOccurs[occur]].push(clause.json);
            for (size_t doc = 0; doc < live.size(); ++doc) {
                const bool is_match = clause.scores[doc] >= 0;
                if (occur > 0 && is_match == (occur == 3)) scores[doc] = -HUGE_VAL;
                if (occur < 2 && is_match) scores[doc] += clause.scores[doc];
                if (occur == 0 && is_match) ++optional_matches[doc];
            }
        }
        size_t minimum = below(4) == 0 ? below(3) : 0;
        body["minimum_should_match"] = minimum;
        if (minimum == 0 && body.find("should") && !body.find("must") && !body.find("filter")) minimum = 1;
        for (size_t doc = 0; doc < live.size(); ++doc) {
            if (scores[doc] < 0 || optional_matches[doc] < minimum) scores[doc] = kNoMatch;
        }
        return {wrap("bool", body), scores};
    }

    ScannedQuery combination(int depth) {
        ScannedQuery a = query(depth - 1);
        const ScannedQuery b = query(depth - 1);
        const size_t kind = below(4);
        const double factor = static_cast<double>(below(3)) / 4;
        for (size_t doc = 0; doc < live.size(); ++doc) {
            const double x = a.scores[doc];
            const double y = b.scores[doc];
            if (kind == 0 && x >= 0) a.scores[doc] = 1;
            if (kind == 1 && x >= 0 && y >= 0) a.scores[doc] = x * factor;
            if (kind >= 2) a.scores[doc] = std::max(x, y) + factor * std::max(std::min(x, y), 0.0);
        }
        const Json queries[] = {
            wrap("constant_score", wrap("filter", a.json)),
            wrap("boosting", Json::object({{"positive", a.json}, {"negative", b.json}, {"negative_boost", factor}})),
            wrap("dis_max", Json::object({{"queries", Json::array({a.json, b.json})}, {"tie_breaker", factor}}))};
        return {queries[std::min<size_t>(kind, 2)], a.scores};
    }

    std::mt19937 random_;
    std::vector<Words> words_[3];
    std::vector<std::vector<int64_t>> numbers_[3];
};

using ScoredDocs = std::vector<std::pair<float, int64_t>>;  // Scores, and negated numbers in the shard.

// With a `top`, it keeps so many best hits and prunes as a collector does.
ScoredDocs run_scorers(const Weight& weight, const ShardReader& reader, size_t top, uint32_t skip) {
    ScoredDocs hits;
    for (size_t segment = 0; segment < reader.segments().size(); ++segment) {
        const std::unique_ptr<Scorer> scorer = weight.scorer(segment);
        scorer->skip_to(skip);
        for (Batch batch = {}; true;) {
            if (top > 0 && hits.size() >= top) {
                std::sort(hits.rbegin(), hits.rend());
                hits.resize(top);
                scorer->set_min_score(std::nextafter(hits.back().first, HUGE_VALF));
            }
            if (!scorer->next(&batch)) break;
            for (size_t i = 0; i < batch.size; ++i) {
                hits.emplace_back(batch.scores[i], -int64_t{reader.segments()[segment].base + batch.documents[i]});
            }
        }
    }
    return hits;
}

void check_against_scan(NaiveScan* scan, const ScannedQuery& expected) {
    const std::shared_ptr<const ShardReader> reader = scan->shard.reader();
    const QueryPtr query = parse_query(expected.json, scan->shard.context());
    const Weight scored(query, *reader, Scoring::kAll, &scan->shard.budget);
    const Weight unscored(query, *reader, Scoring::kNone, &scan->shard.budget);
    const auto is_hit = [&](size_t doc) { return scan->live[doc] && expected.scores[doc] >= 0; };
    const auto is_near = [&](size_t doc, double score) {
        return std::abs(score - expected.scores[doc]) <= 1e-5 * std::max(score, 1.0);
    };

    const auto skip = static_cast<uint32_t>(scan->below(3000));
    ScoredDocs all = run_scorers(scored, *reader, 0, 0);
    const ScoredDocs later = run_scorers(unscored, *reader, 0, skip);
    size_t at = 0;
    size_t later_at = 0;
    for (size_t segment = 0; segment < reader->segments().size(); ++segment) {
        const ShardSegment& part = reader->segments()[segment];
        const std::unique_ptr<Scorer> tester = scored.scorer(segment);
        const size_t first = at;
        for (uint32_t local = 0; local < part.reader->doc_count(); ++local) {
            const int64_t doc = part.base + local;
            if (scan->below(40) == 0) {
                ASSERT_EQ(tester->matches(local), is_hit(doc)) << doc;
                ASSERT_TRUE(!is_hit(doc) || is_near(doc, tester->score())) << doc;
            }
            if (scan->live[doc] && scan->below(2000) == 0) {
                bool is_match = false;
                const Json tree = scored.explain(segment, local, &is_match);
                ASSERT_EQ(is_match, is_hit(doc)) << doc;
                ASSERT_TRUE(!is_match || is_near(doc, tree.get("value").as_double("value"))) << tree.dump();
            }
            if (!is_hit(doc)) continue;
            ASSERT_TRUE(at < all.size() && all[at].second == -doc && is_near(doc, all[at].first)) << doc;
            ASSERT_TRUE(local < skip || (later_at < later.size() && later[later_at].second == -doc)) << doc;
            if (local >= skip) ++later_at;
            ++at;
        }
        ASSERT_EQ(scored.count(segment), at - first);
        ASSERT_LE(scored.least_count(segment), at - first);
    }
    ASSERT_EQ(at, all.size());
    ASSERT_EQ(later_at, later.size());

    const size_t top = 1 + scan->below(20);
    ScoredDocs pruned = run_scorers(scored, *reader, top, 0);
    for (ScoredDocs* hits : {&all, &pruned}) {
        const auto end = hits->begin() + static_cast<ptrdiff_t>(std::min(top, hits->size()));
        std::partial_sort(hits->begin(), end, hits->end(), std::greater<>());
        hits->erase(end, hits->end());
    }
    ASSERT_EQ(pruned, all);
}

TEST(NaiveScanTest, matches_scores_counts_and_pruned_top_hits_agree) {
    const char* seeds = std::getenv("SANDSTORE_QUERY_SEEDS");
    for (int64_t seed = 1; seed <= parse_int64(seeds == nullptr ? "" : seeds).value_or(1); ++seed) {
        NaiveScan scan(seed);
        for (int round = 0; round < 300; ++round) {
            const ScannedQuery query = scan.query(round % 10 == 0 ? 3 : round % 3);
            ASSERT_NO_FATAL_FAILURE(check_against_scan(&scan, query)) << "seed " << seed << ": " << query.json.dump();
        }
    }
}

}  // namespace
}  // namespace sandstore::search

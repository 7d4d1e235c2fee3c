// OpenSearch's query DSL: parsing against a mapping, and running on a shard.
//
//     QueryPtr query = parse_query(json, context);
//     Weight weight(query, reader, Scoring::kAll, &budget);
//     for (size_t segment = 0; segment < number of segments; ++segment) {
//         const std::unique_ptr<Scorer> scorer = weight.scorer(segment);
//         for (Batch batch; scorer->next(&batch);) ...
//     }
//
// Every function throws Error. Document numbers are those within one segment.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "search/base/budget.h"
#include "search/base/bytes.h"
#include "search/base/json.h"

namespace sandstore::search {

class Mapping;
class ShardReader;
// Immutable, and safe to share between threads. Refers to nothing in the Json or the QueryContext, except that the
// mapping must outlive a query with a script.
struct Query;
using QueryPtr = std::shared_ptr<const Query>;

struct QueryContext {
    const Mapping* mapping = nullptr;
    Budget* budget = nullptr;  // Required. Pays for the memory of compiled patterns.
    std::string index_name;    // For queries on _index, and for errors.
    std::string index_uuid;
    uint64_t shard = 0;                               // Its number, for random_score.
    std::vector<std::string> aliases;                 // Queries on _index match these too.
    int64_t now_ms = 0;                               // "now" in date math.
    std::vector<std::string> default_fields = {"*"};  // index.query.default_field
    bool is_lenient = false;                          // index.query_string.lenient
    size_t terms_max = 65536;                         // index.max_terms_count
    size_t regexp_length_max = 1000;                  // index.max_regex_length
};

// `json` is one query, such as {"match": {...}}. Throws what check_query_syntax() throws, and query_shard_exception
// (400) if the query does not fit the mapping.
QueryPtr parse_query(const Json& json, const QueryContext& context);

// Throws the errors that need no mapping, mostly parsing_exception. A coordinating node calls it first and reports
// them unwrapped, as OpenSearch does.
void check_query_syntax(const Json& json);

QueryPtr match_all_query();
// Matches the documents that match both, with the scores of `query`. For alias filters and post filters.
QueryPtr filtered_query(QueryPtr query, QueryPtr filter);
bool is_match_all(const Query& query);  // True only if the query is certain to match every document.
// The query in Lucene's notation, for _validate/query?explain.
std::string describe_query(const Query& query);

// A `terms` query that takes its values from a document. The coordinating node gets the documents and substitutes
// the values before it sends the query to shards; parse_query() refuses a lookup. An item of more_like_this with an
// `_id` is a lookup too, which gets the whole source under kLikedSourceKey.
inline constexpr std::string_view kLikedSourceKey = "_liked_source";
struct TermsLookup {
    std::string index;  // Empty: the one that is searched.
    std::string id;
    std::string path;
    std::string routing;  // Empty: by id.
};
// `json` is a query, or a whole request body, in which case the queries of its aggregations are searched too.
std::vector<TermsLookup> find_terms_lookups(const Json& json);
// `sources` has the _source of each lookup that find_terms_lookups() returned, or null for a missing document.
void substitute_terms_lookups(Json* json, const std::vector<Json>& sources);

// The counts that BM25 uses, for dfs_query_then_fetch: collect them on every shard, merge them, and pass the result
// to every shard's Weight.
struct Statistics {
    struct Counts {
        uint64_t documents = 0;    // That have the field or the term, deleted ones included.
        uint64_t occurrences = 0;  // Of all terms of a field. Not counted for a term.
    };

    static Statistics collect(const QueryPtr& query, const ShardReader& reader, Budget* budget);
    void merge(const Statistics& other);
    void encode(ByteWriter* out) const;
    static Statistics decode(ByteReader* in);

    std::map<std::string, Counts> counts;  // By field name, or by field name, a zero byte and the term.
};

enum class Scoring : uint8_t {
    kNone,  // Batch::scores is not filled in.
    kAll,
};

// Live, matching documents of one segment, in increasing order.
struct Batch {
    static constexpr size_t kCapacity = 256;

    size_t size = 0;
    std::array<uint32_t, kCapacity> documents;
    std::array<float, kCapacity> scores;
};

// Visits the matches in one segment once, in increasing order. Use either next() or matches() on one Scorer, not both.
// It must not outlive its Weight.
class Scorer {
 public:
    virtual ~Scorer() = default;

    // Fills in at least one document, or returns false at the end. Charges the Weight's Budget.
    virtual bool next(Batch* batch) = 0;
    // From now on next() may leave out documents whose score is below `score`; it need not. Call it between batches,
    // with values that never fall, once the hits are no longer counted. To leave out ties too, pass the next higher
    // float.
    virtual void set_min_score(float score) = 0;
    // From now on next() leaves out the documents below `document`. For scrolls, and for skipping blocks in a sort.
    virtual void skip_to(uint32_t document) = 0;

    // Whether `document` is live and matches. Documents must not decrease from call to call.
    virtual bool matches(uint32_t document) = 0;
    // The score of the document for which matches() has just returned true. Needs Scoring::kAll.
    virtual float score() = 0;
};

// A query prepared for one shard. For one thread. `reader`, `budget` and `statistics` must outlive it.
class Weight {
 public:
    // Without `statistics`, scores come from this shard's own.
    Weight(QueryPtr query, const ShardReader& reader, Scoring scoring, Budget* budget,
           const Statistics* statistics = nullptr);
    ~Weight();
    Weight(const Weight&) = delete;
    Weight& operator=(const Weight&) = delete;

    // `segment` is a position in the reader's list of segments. Never null.
    std::unique_ptr<Scorer> scorer(size_t segment) const;
    // The number of matches, if it is known without visiting them.
    std::optional<uint64_t> quick_count(size_t segment) const;
    uint64_t least_count(size_t segment) const;  // A lower bound that is known without visiting the matches.
    // By the fastest way. It may stop at any number above `limit`.
    uint64_t count(size_t segment, uint64_t limit = UINT64_MAX) const;
    bool has_equal_scores() const;  // Whether all matches in the shard are known to have the same score.

    // {"value":..., "description":..., "details":[...]}. Sets `*is_match`. Needs Scoring::kAll.
    Json explain(size_t segment, uint32_t document, bool* is_match) const;

    struct State;

 private:
    std::unique_ptr<State> state_;
};

// The parts of a query that have a `_name`, each name once, in the order of OpenSearch's `matched_queries`. To test
// a hit, make a Weight of each part.
struct NamedQuery {
    std::string name;
    QueryPtr query;
};
std::vector<NamedQuery> named_queries(const QueryPtr& query);

// A set of terms, given by a prefix, a pattern, a range, a list or an edit distance. Immutable.
class TermPredicate {
 public:
    virtual ~TermPredicate() = default;
    virtual bool matches(std::string_view term) const = 0;
};

// What a highlighter looks for in the tokens of one field. Clauses under must_not are left out.
struct HighlightTerms {
    struct Term {
        std::string text;
        float boost = 1;
    };
    struct Phrase {
        struct Slot {
            uint32_t position = 0;           // Relative to the first slot; stop words leave gaps.
            std::vector<std::string> terms;  // Any of them.
        };
        std::vector<Slot> slots;
        uint32_t slop = 0;
        bool ends_with_prefix = false;  // The terms of the last slot are prefixes.
        float boost = 1;
    };

    std::string field;
    std::vector<Term> terms;
    std::vector<Phrase> phrases;
    std::vector<std::shared_ptr<const TermPredicate>> predicates;
};
std::vector<HighlightTerms> highlight_terms(const Query& query);  // Each field once.

}  // namespace sandstore::search

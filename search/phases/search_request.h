// The body of a search, parsed without a mapping. The coordinating node and every shard parse the same JSON. Every
// function throws Error with status 400.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "search/aggregations/aggregations.h"
#include "search/base/json.h"
#include "search/phases/score_fusion.h"
#include "search/phases/script_fields.h"
#include "search/phases/sort.h"
#include "search/phases/source_filter.h"
#include "search/suggest/suggest.h"

namespace sandstore::search {

// Which hits to return, and what each shows. A search and a top_hits aggregation both have these options.
struct HitOptions {
    struct FieldFormat {
        std::string pattern;
        std::string format;  // Empty: the field's.
    };

    static HitOptions of_top_hits(const Json& body);
    bool parse_member(const std::string& key, const Json& value);  // Returns false for any other key.
    void complete();                                               // After the last member.

    int64_t from = 0;
    int64_t size = 10;
    std::vector<SortField> sort;
    bool tracks_scores = false;

    SourceFilter source;
    bool is_source_given = false;
    std::optional<std::vector<std::string>> stored_fields;
    bool shows_id = true;  // False with "stored_fields": "_none_".
    std::vector<FieldFormat> docvalue_fields;
    std::vector<FieldFormat> fields;
    std::vector<ScriptField> script_fields;
    Json highlight;
    bool shows_version = false;
    bool shows_seq_no = false;
    bool shows_explanation = false;
    bool shows_named_scores = false;
};

// The `inner_hits` of a nested query or of `collapse`.
struct InnerHitsOptions {
    static InnerHitsOptions parse(const Json& body);

    std::optional<std::string> name;
    bool ignores_unmapped = false;
    HitOptions hits;
};

struct SearchRequest {
    static constexpr int64_t kCountNone = -1;
    static constexpr int64_t kCountDefault = 10'000;
    static constexpr int64_t kCountAll = INT64_MAX;

    struct Slice {
        uint32_t id = 0;
        uint32_t max = 0;
        std::string field = "_id";
    };

    struct Collapse {
        struct InnerHits {
            std::string name;
            int64_t from = 0;
            int64_t size = 0;
            Json body;  // Of the search in each group, without a query.
        };

        std::string field;
        std::vector<InnerHits> inner_hits;
    };

    struct Hybrid {
        std::vector<Json> queries;
        size_t width = 0;              // Their number.
        std::optional<int64_t> depth;  // `pagination_depth`
    };

    // `body` is an object or null. Does not look into queries or `highlight`.
    static SearchRequest parse(Json body);
    // Checks what parse() does not, as far as that is possible without a mapping.
    void validate(bool is_scroll) const;

    HitOptions hits;
    Json query;  // Null: all documents.
    Json post_filter;
    std::optional<Aggregations> aggregations;
    std::optional<int64_t> track_total_hits;  // Count exactly up to this number.
    std::optional<float> min_score;
    int64_t terminate_after = 0;  // 0: never.
    int64_t timeout_ms = -1;      // -1: none.
    Json search_after;
    std::optional<Slice> slice;
    std::optional<Collapse> collapse;
    std::optional<Hybrid> hybrid;       // Then `query` matches what any of its parts does.
    std::optional<ScoreFusion> fusion;  // From `search_pipeline`, which must be a definition and not a name.
    std::vector<Suggester> suggesters;
    std::vector<std::pair<std::string, float>> index_boosts;  // By index expression; the first match counts.
    std::optional<std::string> pit_id;
    int64_t pit_keep_alive_ms = 0;  // 0: unchanged.
};

using UrlParameters = std::vector<std::pair<std::string, std::string>>;

// Writes the parameters that have a counterpart in the body, such as `q`, `sort` and `size`, into `body`.
void apply_search_parameters(const UrlParameters& parameters, Json* body);
// For _count, _explain and _validate/query: the query of `q` or of a body that has nothing else. Null if there is none.
Json query_of_request(const UrlParameters& parameters, Json body);

// The lifetime of a scroll or a point in time, which is at most one day. `name` is for the message.
int64_t parse_keep_alive_ms(std::string_view text, std::string_view name);
[[noreturn]] void validation_failed(std::string_view reason);  // action_request_validation_exception

}  // namespace sandstore::search

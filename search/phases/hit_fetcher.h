// The fetch phase: reads the documents of selected hits, and renders each as it appears in a response.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "search/aggregations/value_format.h"
#include "search/phases/inner_hits.h"
#include "search/phases/shard_search.h"
#include "search/store/shard_reader.h"

namespace sandstore::search {

class Highlighter;

// What the hits are, if they are not top-level documents.
struct HitScope {
    const Field* nested = nullptr;  // The hits are its objects, and the reader is that of its level.
    QueryPtr query;                 // Of inner hits: the query that found them.
    ParsedRoot* root = nullptr;     // Of inner hits: that of the outer fetcher.
};

// For one thread. The constructor's arguments must outlive it. Every function throws Error.
class HitFetcher {
 public:
    // `options` and `sort` are those of the search or of one of its top_hits aggregations.
    HitFetcher(const ShardSearch& search, const HitOptions& options, const SortPlan& sort, const ShardReader& reader,
               Budget* budget, const HitScope& scope = {});
    ~HitFetcher();

    // The JSON of the first hits, up to the one that passes `bytes_max` in total. Charges the Budget for the result.
    std::vector<std::string> fetch(std::span<const Hit> hits, size_t bytes_max);
    // The body of a response to _explain.
    std::string explain(std::string_view id);

 private:
    struct Wanted {
        enum class From : uint8_t { kStored, kColumn, kSource };

        From from;
        std::string name;
        const Field* field;  // Null for metadata.
        std::string format;
        std::optional<DateFormat> date_format = {};
        std::optional<aggs::DecimalPattern> number_format = {};
    };

    void want_fields(Wanted::From from, const std::string& pattern, const std::string& format);
    std::vector<Json> matched_queries(std::span<const Hit> hits);
    StoredDocument read_document(const DocAddress& address) const;
    Json explanation(const DocAddress& address, bool* is_match);
    Json column_values(const Wanted& wanted, const DocAddress& address) const;
    Json field_values(const DocAddress& address, const Json& source) const;
    void add_content(const DocAddress& address, std::string source, const Json& parsed, Json* hit) const;
    Json render(const Hit& hit, Json matched);

    const ShardSearch& search_;
    const HitOptions& options_;
    const SortPlan& sort_;
    const ShardReader& reader_;
    const Mapping& mapping_;
    Budget* budget_;
    const bool skips_passages_;
    ParsedRoot own_root_;
    ParsedRoot* root_;
    SourceFilter mapping_filter_;  // The mapping's `_source`.
    std::vector<Wanted> wanted_;
    bool parses_source_ = false;
    QueryContext query_context_;
    std::unique_ptr<Highlighter> highlighter_;
    std::unique_ptr<ScriptFieldReader> script_fields_;
    std::vector<NamedQuery> named_;
    QueryPtr explained_;
    std::optional<Weight> explainer_;
    std::optional<NestedSources> objects_;
    std::unique_ptr<InnerHitsFetcher> inner_hits_;
};

}  // namespace sandstore::search

// The `suggest` section of a search: the term suggester corrects spelling, and the completion suggester completes a
// prefix. Each shard answers on its own, and the coordinating node merges the answers. Every function throws Error.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "search/query/query.h"
#include "search/store/shard_reader.h"

namespace sandstore::search {

// One named suggestion of a request, with OpenSearch's defaults.
struct Suggester {
    enum class Mode : uint8_t { kMissing, kPopular, kAlways };
    enum class Distance : uint8_t { kInternal, kDamerauLevenshtein, kLevenshtein, kJaroWinkler, kNgram };

    std::string name;
    bool is_completion = false;
    std::string text;
    std::string field;
    std::string analyzer;  // Empty: the field's search analyzer.
    uint32_t size = 5;
    uint32_t shard_size = 5;
    uint32_t edits_max = 2;
    uint32_t prefix_length = 1;  // So many leading characters must match exactly.
    uint32_t length_min = 4;     // A shorter text gets no corrections.

    // Of the term suggester. Frequencies below 1 are fractions of the shard's documents.
    Mode mode = Mode::kMissing;
    Distance distance = Distance::kInternal;
    bool sorts_by_frequency = false;
    float accuracy = 0.5;
    uint32_t inspections = 5;
    float term_frequency_max = 0.01F;
    float doc_frequency_min = 0;

    // Of the completion suggester.
    bool skips_duplicates = false;
    bool is_regexp = false;
    uint32_t regexp_flags = UINT32_MAX;
    bool is_fuzzy = false;
    bool has_transpositions = true;
    bool is_unicode_aware = false;  // Edits and lengths count code points instead of bytes.
};

struct SuggestOption {
    std::string text;
    float score = 0;
    uint64_t frequency = 0;  // Of a term: its documents.
    DocId document = 0;      // Of a completion: its number in the ShardReader,
    std::string hit = {};    // and its JSON as a hit.
};

// A part of the request's text, and what is suggested for it.
struct SuggestEntry {
    std::string text;
    uint64_t offset = 0;  // These two are in UTF-16 units.
    uint64_t length = 0;
    std::vector<SuggestOption> options = {};
};

// Sorted by name. Needs no mapping.
std::vector<Suggester> parse_suggesters(const Json& json);

// One shard's answer. `render` returns the JSON of a document as a hit with the given score.
std::string suggest_on_shard(std::span<const Suggester> suggesters, const ShardReader& reader,
                             const QueryContext& context, const std::function<std::string(DocId, float)>& render);

// The response's `suggest`, from the answers of the shards in order.
Json merge_suggestions(std::span<const Suggester> suggesters, std::span<const std::string_view> answers,
                       bool has_typed_keys);

}  // namespace sandstore::search

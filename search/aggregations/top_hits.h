// What the top_hits aggregation needs from the search phases, which know how to sort and fetch documents. `body` is
// always the value of the "top_hits" key. Every function may throw Error.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/json.h"

namespace sandstore::search {

class ShardReader;
struct Field;

// Keeps the best hits of each bucket of one top_hits aggregation on one shard. Charges the request's Budget.
class TopHitsCollector {
 public:
    virtual ~TopHitsCollector() = default;

    virtual bool needs_scores() const = 0;
    // `documents[i]` belongs to `buckets[i]` and has `scores[i]`. Buckets are numbered from 0, with gaps. Segments and
    // documents never decrease, and a document repeats if it is in several buckets. `scores` is empty unless
    // needs_scores().
    virtual void collect(size_t segment, std::span<const uint32_t> documents, std::span<const uint32_t> buckets,
                         std::span<const float> scores) = 0;
    // Fetches the bucket's hits, and encodes them for TopHitsMerger::merge(). The bucket may have had no documents.
    virtual std::string result(uint32_t bucket) = 0;
};

// On a shard.
class TopHitsSource {
 public:
    virtual ~TopHitsSource() = default;
    virtual std::unique_ptr<TopHitsCollector> make_collector(const Json& body) = 0;
    // For the objects of a nested field, or for top-level documents if that is null. `reader` is that of their level.
    virtual std::unique_ptr<TopHitsSource> of_objects(const Field* nested, const ShardReader& reader) = 0;
};

// On the coordinating node.
class TopHitsMerger {
 public:
    virtual ~TopHitsMerger() = default;
    // Returns {"total":..., "max_score":..., "hits":[...]}. `results` are in the order of the shards, leave out the
    // shards that lack the bucket, and may be empty.
    virtual Json merge(const Json& body, const std::vector<std::string_view>& results) = 0;
};

}  // namespace sandstore::search

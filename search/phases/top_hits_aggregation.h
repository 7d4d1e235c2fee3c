// Sorting and fetching for the top_hits aggregation (search/aggregations/top_hits.h).
#pragma once

#include <memory>

#include "search/aggregations/top_hits.h"
#include "search/phases/shard_search.h"

namespace sandstore::search {

// The constructor's arguments must outlive it and its collectors.
class ShardTopHits final : public TopHitsSource {
 public:
    ShardTopHits(const ShardSearch& search, const ShardReader& reader, Budget* budget, const Field* nested = nullptr)
        : search_(search), reader_(reader), budget_(budget), nested_(nested) {}

    std::unique_ptr<TopHitsCollector> make_collector(const Json& body) override;
    std::unique_ptr<TopHitsSource> of_objects(const Field* nested, const ShardReader& reader) override {
        return std::make_unique<ShardTopHits>(search_, reader, budget_, nested);
    }

 private:
    const ShardSearch& search_;
    const ShardReader& reader_;
    Budget* budget_;
    const Field* nested_;
};

class CoordinatorTopHits final : public TopHitsMerger {
 public:
    explicit CoordinatorTopHits(bool has_plain_total) : has_plain_total_(has_plain_total) {}

    Json merge(const Json& body, const std::vector<std::string_view>& results) override;

 private:
    bool has_plain_total_;
};

}  // namespace sandstore::search

// Requests to all replicas of many shards, and the statistics that they return.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "services/search/admin/support.h"

namespace sandstore::search::admin {

inline constexpr size_t kShardsAskedAtOnce = 64;
inline constexpr std::string_view kIndexMetrics =
    "docs store indexing get search merge refresh flush warmer query_cache fielddata completion segments translog "
    "request_cache recovery suggest";

// The "_shards" member of a response. As in OpenSearch, a replica that is down is neither successful nor failed, but
// here a shard without any reachable replica is a failure.
class ShardsHeader {
 public:
    explicit ShardsHeader(size_t data_nodes) : data_nodes_(data_nodes) {}

    void add(const IndexDefinition& index, uint32_t shard, uint64_t successes, const Error* failure);
    void add(const IndexDefinition& index, uint32_t shard, const std::vector<ShardAnswer>& answers);
    Json to_json() const;
    int status() const { return status_; }  // Of the first failure, or 200.

 private:
    size_t data_nodes_;
    uint64_t total_ = 0;
    uint64_t successful_ = 0;
    uint64_t failed_ = 0;
    Json failures_;
    int status_ = 200;
};

struct ShardAnswers {
    size_t index = 0;  // A position in the list of indices.
    uint32_t shard = 0;
    std::vector<ShardAnswer> answers;
};

// Leaves out closed indices. `indices` must outlive the task.
Task<std::vector<ShardAnswers>> ask_all_replicas(Call& call, const Indices& indices, ShardRequest::Kind kind,
                                                 std::string body, uint64_t timeout_us);

struct IndexStats {
    std::vector<std::map<std::string, ShardStats>> shards;  // By node. Empty for a closed index.
    ShardStats primaries;                                   // Sums over the most advanced replica of each shard.
    ShardStats total;
    bool has_answers = false;
};

struct GatheredStats {
    std::vector<IndexStats> indices;  // In the order of the request.
    ShardStats primaries;
    ShardStats total;
    std::map<std::string, ShardStats> by_node;
    Json header;  // "_shards"
};

Task<GatheredStats> gather_stats(Call& call, const Indices& indices);
Json stats_to_json(const ShardStats& stats, const std::vector<std::string>& metrics);

}  // namespace sandstore::search::admin

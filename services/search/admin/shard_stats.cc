#include "services/search/admin/shard_stats.h"

#include <algorithm>
#include <deque>
#include <tuple>

#include "search/base/values.h"

namespace sandstore::search::admin {
namespace {

constexpr uint64_t kStatsTimeoutUs = 10'000'000;
constexpr size_t kListedFailuresMax = 100;

struct StatsField {
    std::string_view section;
    std::string_view name;
    uint64_t ShardStats::*value;
};
constexpr StatsField kStatsFields[] = {
    {"docs", "count", &ShardStats::documents},
    {"docs", "deleted", &ShardStats::deleted_documents},
    {"store", "size_in_bytes", &ShardStats::disk_bytes},
    {"indexing", "index_total", &ShardStats::index_total},
    {"indexing", "delete_total", &ShardStats::delete_total},
    {"get", "total", &ShardStats::get_total},
    {"search", "query_total", &ShardStats::search_total},
    {"merges", "total", &ShardStats::merge_total},
    {"refresh", "total", &ShardStats::refresh_total},
    {"flush", "total", &ShardStats::flush_total},
    {"segments", "count", &ShardStats::segments},
    {"segments", "memory_in_bytes", &ShardStats::memory_bytes},
};

// Typed clients refuse a section that lacks a member, so those that Sandstore does not have or measure are 0.
struct StatsSection {
    std::string_view metric;
    std::string_view name;
    std::string_view zeros;
};
constexpr StatsSection kStatsSections[] = {
    {"docs", "docs", ""},
    {"store", "store", "reserved_in_bytes"},
    {"indexing", "indexing",
     "index_time_in_millis index_current index_failed delete_time_in_millis delete_current noop_update_total "
     "throttle_time_in_millis"},
    {"get", "get", "time_in_millis exists_total exists_time_in_millis missing_total missing_time_in_millis current"},
    {"search", "search",
     "query_time_in_millis query_current fetch_total fetch_time_in_millis fetch_current scroll_total "
     "scroll_time_in_millis scroll_current suggest_total suggest_time_in_millis suggest_current"},
    {"merge", "merges",
     "current current_docs current_size_in_bytes total_time_in_millis total_docs total_size_in_bytes "
     "total_stopped_time_in_millis total_throttled_time_in_millis total_auto_throttle_in_bytes"},
    {"refresh", "refresh", "total_time_in_millis external_total_time_in_millis listeners"},
    {"flush", "flush", "periodic total_time_in_millis"},
    {"warmer", "warmer", "current total total_time_in_millis"},
    {"query_cache", "query_cache",
     "memory_size_in_bytes total_count hit_count miss_count cache_size cache_count evictions"},
    {"fielddata", "fielddata", "memory_size_in_bytes evictions"},
    {"completion", "completion", "size_in_bytes"},
    {"segments", "segments",
     "terms_memory_in_bytes stored_fields_memory_in_bytes term_vectors_memory_in_bytes norms_memory_in_bytes "
     "points_memory_in_bytes doc_values_memory_in_bytes index_writer_memory_in_bytes version_map_memory_in_bytes "
     "fixed_bit_set_memory_in_bytes"},
    {"request_cache", "request_cache", "memory_size_in_bytes evictions hit_count miss_count"},
};

void add_stats(const ShardStats& more, ShardStats* sum) {
    for (const StatsField& field : kStatsFields) sum->*field.value += more.*field.value;
}

std::string_view status_name(int status) {
    if (status == 429) return "TOO_MANY_REQUESTS";
    if (status == 503) return "SERVICE_UNAVAILABLE";
    return status >= 500 ? "INTERNAL_SERVER_ERROR" : "BAD_REQUEST";
}

}  // namespace

void ShardsHeader::add(const IndexDefinition& index, uint32_t shard, uint64_t successes, const Error* failure) {
    const uint64_t wanted = 1 + index.settings().replicas_wanted(data_nodes_);
    total_ += wanted;
    successful_ += std::min(successes, wanted);
    if (failure == nullptr) return;
    if (failed_++ == 0) status_ = failure->status;
    if (failed_ > kListedFailuresMax) return;
    failures_.push(Json::object({{"shard", shard},
                                 {"index", index.name},
                                 {"status", status_name(failure->status)},
                                 {"reason", failure->to_json()}}));
}

void ShardsHeader::add(const IndexDefinition& index, uint32_t shard, const std::vector<ShardAnswer>& answers) {
    const auto successes = std::ranges::count_if(answers, [](const ShardAnswer& answer) { return !answer.error; });
    const auto failure = std::ranges::find_if(answers, [&](const ShardAnswer& answer) {
        return answer.error && (successes == 0 || answer.error->type != kUnavailableShards);
    });
    add(index, shard, static_cast<uint64_t>(successes), failure == answers.end() ? nullptr : &*failure->error);
}

Json ShardsHeader::to_json() const {
    Json out = Json::object({{"total", total_}, {"successful", successful_}, {"failed", failed_}});
    if (failed_ > 0) out.add("failures", failures_);
    return out;
}

Task<std::vector<ShardAnswers>> ask_all_replicas(Call& call, const Indices& indices, ShardRequest::Kind kind,
                                                 std::string body, uint64_t timeout_us) {
    std::vector<ShardAnswers> shards;
    for (size_t index = 0; index < indices.size(); ++index) {
        if (!indices[index]->is_open()) continue;
        for (uint32_t shard = 0; shard < indices[index]->settings().shards; ++shard)
            shards.push_back({index, shard, {}});
    }
    ShardCallOptions options;
    options.timeout_us = timeout_us;
    std::deque<Task<std::vector<ShardAnswer>>> running;
    size_t started = 0;
    for (ShardAnswers& oldest : shards) {
        for (; started < shards.size() && running.size() < kShardsAskedAtOnce; ++started) {
            const ShardAnswers& next = shards[started];
            running.push_back(call.shared.shards.call_all(indices[next.index], next.shard, kind, body, options));
        }
        oldest.answers = co_await running.front();
        running.pop_front();
    }
    co_return shards;
}

Task<GatheredStats> gather_stats(Call& call, const Indices& indices) {
    const size_t data_nodes = co_await call.shared.catalog.count_data_nodes();
    const std::vector<ShardAnswers> shards =
        co_await ask_all_replicas(call, indices, ShardRequest::Kind::kStats, "", kStatsTimeoutUs);
    ShardsHeader header(data_nodes);
    GatheredStats gathered;
    gathered.indices.resize(indices.size());
    for (const ShardAnswers& shard : shards) {
        header.add(*indices[shard.index], shard.shard, shard.answers);
        IndexStats& index = gathered.indices[shard.index];
        std::map<std::string, ShardStats>& replicas = index.shards.emplace_back();
        const ShardStats* best = nullptr;
        for (const ShardAnswer& answer : shard.answers) {
            if (answer.error) continue;
            const ShardStats& stats = replicas[answer.node] = ShardStats::decode(answer.body);
            for (ShardStats* sum : {&index.total, &gathered.total, &gathered.by_node[answer.node]})
                add_stats(stats, sum);
            if (best == nullptr ||
                std::tie(stats.next_seq_no, stats.documents) > std::tie(best->next_seq_no, best->documents)) {
                best = &stats;
            }
        }
        if (best == nullptr) continue;
        index.has_answers = true;
        for (ShardStats* sum : {&index.primaries, &gathered.primaries}) add_stats(*best, sum);
    }
    gathered.header = header.to_json();
    co_return gathered;
}

Json stats_to_json(const ShardStats& stats, const std::vector<std::string>& metrics) {
    Json out = Json::object();
    for (const StatsSection& section : kStatsSections) {
        if (!has_metric(metrics, section.metric)) continue;
        Json& members = out.add(std::string(section.name), Json::object());
        for (const StatsField& field : kStatsFields) {
            if (field.section == section.name) members.add(std::string(field.name), stats.*field.value);
        }
        for (std::string& name : split_list(section.zeros, ' ')) members.add(std::move(name), 0);
        if (section.name == "indexing") members.add("is_throttled", false);
        if (section.name == "refresh") members.add("external_total", stats.refresh_total);
        if (section.name != "segments") continue;
        members.add("max_unsafe_auto_id_timestamp", -1);
        members.add("file_sizes", Json::object());
    }
    return out;
}

}  // namespace sandstore::search::admin

// Requests that go to, or describe, every shard of some indices.
#include <algorithm>
#include <deque>
#include <set>

#include "search/base/bytes.h"
#include "search/base/values.h"
#include "services/search/admin/cat_table.h"
#include "services/search/admin/cluster_view.h"
#include "services/search/admin/handlers.h"
#include "services/search/admin/shard_stats.h"
#include "services/search/core/permitted_indices.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search::admin {
namespace {

constexpr uint64_t kRefreshTimeoutUs = 30'000'000;
constexpr uint64_t kFlushTimeoutUs = 600'000'000;
constexpr uint64_t kMergeTimeoutUs = 6 * 3'600'000'000;

Task<> respond_with_shards(Call& call, const ShardsHeader& header) {
    return call.respond(Json::object({{"_shards", header.to_json()}}), header.status());
}

Task<> run_on_all_replicas(Call& call, ShardRequest::Kind kind, std::string body, uint64_t timeout_us) {
    const Selection selection = co_await select_indices(call, Permission::kManageIndex, ResolveOptions());
    check_access(selection.indices, IndexDefinition::Access::kWriteMetadata);
    const size_t data_nodes = co_await call.shared.catalog.count_data_nodes();
    const std::vector<ShardAnswers> shards =
        co_await ask_all_replicas(call, selection.indices, kind, std::move(body), timeout_us);
    ShardsHeader header(data_nodes);
    for (const ShardAnswers& shard : shards) header.add(*selection.indices[shard.index], shard.shard, shard.answers);
    co_await respond_with_shards(call, header);
}

Json shard_level_stats(const IndexView& view, const IndexStats& stats, const std::vector<std::string>& metrics) {
    Json shards = Json::object();
    for (size_t number = 0; number < stats.shards.size(); ++number) {
        const ShardView& shard = view.shards[number];
        Json& replicas = shards.add(str_cat(number), Json::array());
        for (size_t copy = 0; copy < shard.copies.size(); ++copy) {
            const auto found = stats.shards[number].find(shard.copies[copy].node);
            if (found == stats.shards[number].end()) continue;
            Json routing = shard.routing_json(copy, "");
            routing.erase("shard");
            routing.erase("index");
            Json& replica = replicas.push(stats_to_json(found->second, metrics));
            replica.members().insert(replica.members().begin(), {"routing", std::move(routing)});
            const auto last = static_cast<int64_t>(found->second.next_seq_no) - 1;
            replica.add("seq_no",
                        Json::object({{"max_seq_no", last}, {"local_checkpoint", last}, {"global_checkpoint", last}}));
        }
    }
    return shards;
}

}  // namespace

Task<> refresh(Call& call) {
    const Selection selection = co_await select_indices(call, Permission::kViewIndex, ResolveOptions());
    const size_t data_nodes = co_await call.shared.catalog.count_data_nodes();
    std::vector<std::pair<IndexPointer, uint32_t>> shards;
    for (const IndexPointer& index : selection.indices) {
        for (uint32_t shard = 0; shard < index->settings().shards; ++shard) shards.emplace_back(index, shard);
    }
    ShardWriteOptions options;
    options.refresh = true;
    options.timeout_us = kRefreshTimeoutUs;
    ShardsHeader header(data_nodes);
    std::deque<Task<ShardWriteOutcome>> running;
    for (size_t oldest = 0, started = 0; oldest < shards.size(); ++oldest) {
        for (; started < shards.size() && running.size() < kShardsAskedAtOnce; ++started) {
            running.push_back(call.shared.shards.write(shards[started].first, shards[started].second, {}, options));
        }
        const ShardWriteOutcome outcome = co_await running.front();
        running.pop_front();
        const IndexPointer index = shards[oldest].first;
        const uint32_t shard = shards[oldest].second;
        // The refresh is a log entry and reaches every replica, but the outcome's count may be a second old.
        uint32_t replicas = 0;
        if (!outcome.error) replicas = co_await call.shared.shards.reachable_replicas(index, shard);
        header.add(*index, shard, replicas, outcome.error ? &*outcome.error : nullptr);
    }
    co_await respond_with_shards(call, header);
}

Task<> flush(Call& call) {
    return run_on_all_replicas(call, ShardRequest::Kind::kFlush, "", kFlushTimeoutUs);
}

Task<> force_merge(Call& call) {
    if (!call.bool_parameter("wait_for_completion", true)) unsupported("[wait_for_completion=false]");
    const int64_t segments_max = call.int_parameter("max_num_segments").value_or(-1);
    if (segments_max == 0 || segments_max < -1) illegal_argument("maxNumSegments must be >= 1; got ", segments_max);
    const bool only_expunges = call.bool_parameter("only_expunge_deletes", false);
    // Without either parameter OpenSearch only runs the merges that are due, which a replica does after a flush.
    if (!only_expunges && segments_max < 0) return flush(call);
    std::string body;
    ByteWriter(&body).varint(only_expunges ? 0 : static_cast<uint64_t>(segments_max));
    return run_on_all_replicas(call, ShardRequest::Kind::kMerge, std::move(body), kMergeTimeoutUs);
}

// There are no caches of results to clear, so this only reports which replicas respond.
Task<> clear_cache(Call& call) {
    return run_on_all_replicas(call, ShardRequest::Kind::kStats, "", kRefreshTimeoutUs);
}

Task<> search_shards(Call& call) {
    ResolveOptions options;
    options.ignore_unavailable = true;
    options = resolve_options_of(call, options);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const std::vector<ResolvedIndex> resolved =
        resolve_permitted(call, Permission::kViewIndex, *metadata, call.path_value("index"), options);
    Indices indices;
    for (const ResolvedIndex& next : resolved) indices.push_back(next.index);
    const ClusterView view = co_await load_cluster_view(call, indices);
    Json response = Json::object({{"nodes", Json::object()}, {"indices", Json::object()}, {"shards", Json::array()}});
    for (size_t i = 0; i < resolved.size(); ++i) {
        const IndexDefinition& index = *resolved[i].index;
        Json& entry = response["indices"].add(index.name, Json::object());
        if (!resolved[i].aliases.empty()) entry.add("aliases", to_json_array(resolved[i].aliases));
        if (!resolved[i].filter.is_null()) entry.add("filter", resolved[i].filter);
        std::vector<std::string> routing = call.list_parameter("routing");
        if (routing.empty()) routing = resolved[i].routing;
        std::set<uint32_t> routed;
        for (const std::string& value : routing) routed.insert(index.shard_of(value));
        for (const ShardView& shard : view.indices[i].shards) {
            if (!routed.empty() && !routed.contains(shard.number)) continue;
            Json copies = Json::array();
            for (size_t copy = 0; copy < shard.copies.size(); ++copy) {
                const pb::NodeStatus* node = view.find_node(shard.copies[copy].node);
                if (node == nullptr) continue;
                response["nodes"][node->id()] = node_summary(*node);
                copies.push(shard.routing_json(copy, index.name));
            }
            response["shards"].push(std::move(copies));
        }
    }
    co_await call.respond(std::move(response));
}

Task<> index_stats(Call& call) {
    const std::vector<std::string> metrics = requested_metrics(call, "metric", kIndexMetrics);
    const std::string level = call.text_parameter("level", "indices");
    if (level != "cluster" && level != "indices" && level != "shards") {
        illegal_argument("level parameter must be one of [cluster] or [indices] or [shards] but was [", level, "]");
    }
    ResolveOptions options;
    options.forbid_closed = call.bool_parameter("forbid_closed_indices", true);
    const Selection selection = co_await select_indices(call, Permission::kViewIndex, options);
    check_access(selection.indices, IndexDefinition::Access::kReadMetadata);
    const GatheredStats stats = co_await gather_stats(call, selection.indices);
    ClusterView view;
    if (level == "shards") view = co_await load_cluster_view(call, selection.indices);
    const auto build = [&] {
        const auto add_sums = [&](const ShardStats& primaries, const ShardStats& total, Json* out) {
            out->add("primaries", stats_to_json(primaries, metrics));
            out->add("total", stats_to_json(total, metrics));
        };
        Json response = Json::object({{"_shards", stats.header}});
        add_sums(stats.primaries, stats.total, &response.add("_all", Json::object()));
        if (level == "cluster") return response;
        Json& indices = response.add("indices", Json::object());
        for (size_t i = 0; i < selection.indices.size(); ++i) {
            if (!stats.indices[i].has_answers) continue;
            Json& entry = indices.add(selection.indices[i]->name, Json::object({{"uuid", selection.indices[i]->uuid}}));
            add_sums(stats.indices[i].primaries, stats.indices[i].total, &entry);
            if (level == "shards") entry.add("shards", shard_level_stats(view.indices[i], stats.indices[i], metrics));
        }
        return response;
    };
    Json built = co_await call.shared.pool.run(build);
    co_await respond_with_units(call, std::move(built));
}

}  // namespace sandstore::search::admin

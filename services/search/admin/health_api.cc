// GET /_cluster/health.
#include <algorithm>
#include <optional>

#include "search/base/values.h"
#include "services/search/admin/cluster_view.h"
#include "services/search/admin/handlers.h"
#include "services/search/core/permitted_indices.h"

namespace sandstore::search::admin {
namespace {

constexpr int64_t kHealthTimeoutMs = 30'000;
constexpr uint64_t kElectionPatienceMs = 3'000;  // For a request without conditions.

// "3", ">=3", "ge(3)" and so on, as a range with both ends included.
std::pair<int64_t, int64_t> parse_node_condition(std::string_view text) {
    struct Comparison {
        std::string_view sign;
        std::string_view function;
        bool is_lower_bound;
        int64_t offset;
    };
    constexpr Comparison kComparisons[] = {
        {">=", "ge(", true, 0}, {"<=", "le(", false, 0}, {">", "gt(", true, 1}, {"<", "lt(", false, -1}};
    const auto count_in = [text](std::string_view digits) {
        const std::optional<int64_t> count = parse_int64(digits);
        if (!count || *count < 0 || *count > INT32_MAX) illegal_argument("cannot parse wait_for_nodes [", text, "]");
        return *count;
    };
    for (const Comparison& comparison : kComparisons) {
        const bool is_function = text.starts_with(comparison.function) && text.ends_with(')');
        if (!is_function && !text.starts_with(comparison.sign)) continue;
        const int64_t bound =
            count_in(is_function ? text.substr(3, text.size() - 4) : text.substr(comparison.sign.size())) +
            comparison.offset;
        return {comparison.is_lower_bound ? bound : 0, comparison.is_lower_bound ? INT64_MAX : bound};
    }
    return {count_in(text), count_in(text)};
}

class HealthConditions {
 public:
    explicit HealthConditions(const Call& call)
        : needs_no_relocating_(call.bool_parameter("wait_for_no_relocating_shards", false)),
          needs_no_initializing_(call.bool_parameter("wait_for_no_initializing_shards", false)) {
        if (const std::string* status = call.parameter("wait_for_status")) worst_ = parse_health(*status);
        if (const std::string* nodes = call.parameter("wait_for_nodes")) nodes_ = parse_node_condition(*nodes);
        needs_all_active_ = call.text_parameter("wait_for_active_shards") == "all";
        if (!needs_all_active_) active_min_ = call.int_parameter("wait_for_active_shards").value_or(0);
    }

    bool hold_for(const ClusterView& view) const {
        const ShardCounts& counts = view.counts;
        const auto nodes = static_cast<int64_t>(view.select_nodes().size());
        // A new index is yellow while it starts, but a client that waits for yellow is about to use it.
        const auto has_primaries = [](const IndexView& index) {
            return index.counts.active_primaries == index.shards.size();
        };
        if (worst_ != Health::kRed && !std::ranges::all_of(view.indices, has_primaries)) return false;
        return counts.health <= worst_ && nodes >= nodes_.first && nodes <= nodes_.second &&
               static_cast<int64_t>(counts.active) >= active_min_ &&
               !(needs_all_active_ && counts.initializing + counts.unassigned > 0) &&
               !(needs_no_relocating_ && counts.relocating > 0) && !(needs_no_initializing_ && counts.initializing > 0);
    }

 private:
    Health worst_ = Health::kRed;
    std::pair<int64_t, int64_t> nodes_{0, INT64_MAX};
    int64_t active_min_ = 0;
    bool needs_all_active_ = false;
    bool needs_no_relocating_;
    bool needs_no_initializing_;
};

void add_shard_counts(const ShardCounts& counts, Json* out) {
    out->add("active_shards", counts.active);
    out->add("relocating_shards", counts.relocating);
    out->add("initializing_shards", counts.initializing);
    out->add("unassigned_shards", counts.unassigned);
}

Json index_health(const IndexView& index, bool lists_shards) {
    Json out = Json::object({{"status", health_name(index.counts.health)},
                             {"number_of_shards", index.shards.size()},
                             {"number_of_replicas", index.replicas},
                             {"active_primary_shards", index.counts.active_primaries}});
    add_shard_counts(index.counts, &out);
    if (!lists_shards) return out;
    Json& shards = out.add("shards", Json::object());
    for (const ShardView& shard : index.shards) {
        Json entry =
            Json::object({{"status", health_name(shard.counts.health)}, {"primary_active", shard.counts.active > 0}});
        add_shard_counts(shard.counts, &entry);
        shards.add(str_cat(shard.number), std::move(entry));
    }
    return out;
}

Json health_json(const ClusterView& view, bool has_timed_out, std::string_view level) {
    const bool has_manager = !view.status.leader_id().empty();
    Json out = Json::object({{"cluster_name", view.status.cluster_id()},
                             {"status", health_name(view.counts.health)},
                             {"timed_out", has_timed_out},
                             {"number_of_nodes", view.select_nodes().size()},
                             {"number_of_data_nodes", view.data_nodes_up()},
                             {"discovered_master", has_manager},
                             {"discovered_cluster_manager", has_manager},
                             {"active_primary_shards", view.counts.active_primaries}});
    add_shard_counts(view.counts, &out);
    // Sandstore has no queue of cluster tasks, and does not delay or fetch allocations as OpenSearch does.
    for (const char* name : {"delayed_unassigned_shards", "number_of_pending_tasks", "number_of_in_flight_fetch",
                             "task_max_waiting_in_queue_millis"}) {
        out.add(name, 0);
    }
    out.add("active_shards_percent_as_number", view.counts.active_percent());
    if (level != "indices" && level != "shards") return out;
    Json& indices = out.add("indices", Json::object());
    for (const IndexView& index : view.indices) indices.add(index.index->name, index_health(index, level == "shards"));
    return out;
}

// Clears `*has_all` if a named index does not exist.
Task<ClusterView> load_health(Call& call, bool is_local, bool* has_all) {
    ClusterView view = co_await load_managed_view(call, is_local);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    ResolveOptions options = resolve_options_of(call, expanding_to("all"));
    options.now_ms = wall_ms(call);
    Indices indices;
    *has_all = true;
    try {
        for (const ResolvedIndex& resolved : resolve_indices(*metadata, call.path_value("index"), options)) {
            indices.push_back(resolved.index);
        }
    } catch (const Error& error) {
        if (error.status != 404) throw;
        *has_all = false;
    }
    co_await add_indices(call, std::move(indices), &view);
    if (call.path_value("index").empty()) view.counts.health = view.overall_health();
    if (!*has_all || view.status.leader_id().empty()) view.counts.health = Health::kRed;
    co_return view;
}

}  // namespace

Task<> cluster_health(Call& call) {
    const HealthConditions conditions(call);
    const std::string level = call.text_parameter("level", "cluster");
    const bool is_local = call.bool_parameter("local", false);
    const bool waits =
        std::ranges::any_of(call.parameters(), [](const auto& given) { return given.first.starts_with("wait_for"); });
    Poller poller(call, call.duration_parameter_ms("timeout", kHealthTimeoutMs));
    ClusterView view;
    bool is_met = false;
    while (!is_met) {
        std::optional<Error> failure;
        try {
            bool has_all = false;
            view = co_await load_health(call, is_local, &has_all);
            is_met = has_all && conditions.hold_for(view);
        } catch (...) {
            failure = current_error();
        }
        if (is_met) break;
        if (failure && (failure->status != 503 || (!waits && call.elapsed_ms() > kElectionPatienceMs)))
            throw Error(*failure);
        const bool has_time = co_await poller.pause();
        if (!has_time && failure) throw Error(*failure);
        if (!has_time) break;
    }
    const auto build = [&] { return health_json(view, !is_met, level); };
    const int status = is_met ? 200 : 408;
    // A health check should not queue behind searches for a worker.
    const Task<> responding = level == "cluster" ? call.respond(build(), status) : respond_built(call, build, status);
    co_await responding;
}

}  // namespace sandstore::search::admin

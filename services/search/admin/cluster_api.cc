// GET /, and the cluster's state, settings and statistics.
#include <algorithm>

#include "search/index/templates.h"
#include "services/cluster/router.h"
#include "services/search/admin/cat_table.h"
#include "services/search/admin/cluster_view.h"
#include "services/search/admin/handlers.h"
#include "services/search/admin/shard_stats.h"

namespace sandstore::search::admin {
namespace {

constexpr std::string_view kStateMetrics =
    "version master_node cluster_manager_node blocks nodes metadata routing_table routing_nodes customs";

Json index_state(const IndexView& view, bool is_flat) {
    const IndexDefinition& index = *view.index;
    Json out = Json::object({{"version", index.version},
                             {"routing_num_shards", index.settings().routing_shards},
                             {"state", index.is_open() ? "open" : "close"},
                             {"settings", render_settings(index.settings().shown(), is_flat)}});
    Json& mappings = out.add("mappings", Json::object());
    if (index.mapping_text() != "{}") mappings.add("_doc", Json::raw(index.mapping_text()));
    Json& aliases = out.add("aliases", Json::array());
    for (const Alias& alias : index.aliases) aliases.push(alias.name);
    Json& terms = out.add("primary_terms", Json::object());
    for (const ShardView& shard : view.shards) terms.add(str_cat(shard.number), kPrimaryTerm);
    return out;
}

Json metadata_state(const ClusterView& view, const Metadata& metadata, bool is_flat, bool has_templates) {
    Json out = Json::object({{"cluster_uuid", view.status.cluster_id()}, {"cluster_uuid_committed", true}});
    const auto& voters = view.find_node(view.self)->raft().voters();
    out.add("cluster_coordination",
            Json::object({{"term", view.status.term()},
                          {"last_committed_config", to_json_array({voters.begin(), voters.end()})}}));
    const auto add_templates = [&](TemplateKind kind, Json* templates) {
        *templates = Json::object();
        if (!has_templates) return;
        for (const auto& [name, stored] : metadata.templates(kind)) templates->add(name, Json::raw(stored->text));
    };
    add_templates(TemplateKind::kLegacy, &out["templates"]);
    Json& indices = out.add("indices", Json::object());
    for (const IndexView& index : view.indices) indices.add(index.index->name, index_state(index, is_flat));
    add_templates(TemplateKind::kComposable, &out["index_template"]["index_template"]);
    add_templates(TemplateKind::kComponent, &out["component_template"]["component_template"]);
    return out;
}

Json blocks_state(const ClusterView& view) {
    Json out = Json::object();
    for (const IndexView& entry : view.indices) {
        const auto add = [&](bool is_set, const char* id, const char* description) {
            if (!is_set) return;
            out["indices"][entry.index->name].add(id,
                                                  Json::object({{"description", description}, {"retryable", false}}));
        };
        const IndexSettings::Blocks& blocks = entry.index->settings().blocks;
        add(!entry.index->is_open(), "4", "index closed");
        add(blocks.read_only, "5", "index read-only (api)");
        add(blocks.read, "7", "index read (api)");
        add(blocks.write, "8", "index write (api)");
        add(blocks.metadata, "9", "index metadata (api)");
        add(blocks.read_only_allow_delete, "12", "index has read-only-allow-delete block");
    }
    return out;
}

void add_routing_state(const ClusterView& view, const std::vector<std::string>& metrics, Json* out) {
    Json table = Json::object();
    Json by_node = Json::object({{"unassigned", Json::array()}, {"nodes", Json::object()}});
    for (const pb::NodeStatus* node : view.select_nodes("data:true")) by_node["nodes"].add(node->id(), Json::array());
    for (const IndexView& index : view.indices) {
        Json& shards = table.add(index.index->name, Json::object()).add("shards", Json::object());
        for (const ShardView& shard : index.shards) {
            Json& copies = shards.add(str_cat(shard.number), Json::array());
            for (size_t copy = 0; copy < shard.copies.size(); ++copy) {
                const Json& routing = copies.push(shard.routing_json(copy, index.index->name));
                const std::string& node = shard.copies[copy].node;
                (node.empty() ? by_node["unassigned"] : by_node["nodes"][node]).push(routing);
            }
        }
    }
    if (has_metric(metrics, "routing_table"))
        out->add("routing_table", Json::object()).add("indices", std::move(table));
    if (has_metric(metrics, "routing_nodes")) out->add("routing_nodes", std::move(by_node));
}

Json nodes_summary_stats(const ClusterView& view) {
    const std::vector<const pb::NodeStatus*> nodes = view.select_nodes();
    const size_t managers = view.select_nodes("cluster_manager:true").size();
    uint64_t disk_total = 0;
    uint64_t disk_free = 0;
    uint64_t memory_used = 0;
    uint64_t memory_limit = 0;
    uint64_t uptime_us = 0;
    for (const pb::NodeStatus* node : nodes) {
        disk_total += holds_shards(*node) ? node->chunks().disk_total_bytes() : 0;
        disk_free += holds_shards(*node) ? node->chunks().disk_free_bytes() : 0;
        memory_used += node->memory().used_bytes();
        memory_limit += node->memory().limit_bytes();
        uptime_us = std::max(uptime_us, node->uptime_us());
    }
    Json out = Json::object();
    out.add("count", Json::object({{"total", nodes.size()},
                                   {"cluster_manager", managers},
                                   {"coordinating_only", view.select_nodes("coordinating_only:true").size()},
                                   {"data", view.data_nodes_up()},
                                   {"ingest", 0},
                                   {"master", managers},
                                   {"remote_cluster_client", 0}}));
    out.add("versions", Json::array({kOpenSearchVersion}));
    out.add("jvm", Json::object({{"max_uptime_in_millis", uptime_us / 1000}, {"threads", 0}}));
    out["jvm"].add("mem", Json::object({{"heap_used_in_bytes", memory_used}, {"heap_max_in_bytes", memory_limit}}));
    out.add("fs",
            Json::object(
                {{"total_in_bytes", disk_total}, {"free_in_bytes", disk_free}, {"available_in_bytes", disk_free}}));
    out.add("plugins", Json::array());
    return out;
}

}  // namespace

// Clients choose their behaviour by the version, so it is that of the OpenSearch release whose API this follows.
Task<> root(Call& call) {
    const pb::ClusterStatus status = co_await call.shared.router.status(true);
    const pb::NodeStatus& self = status.nodes().empty() ? pb::NodeStatus::default_instance() : status.nodes(0);
    const Json version = Json::object({{"distribution", "opensearch"},
                                       {"number", kOpenSearchVersion},
                                       {"build_type", "sandstore"},
                                       {"build_hash", self.commit()},
                                       {"build_date", "1970-01-01T00:00:00Z"},  // Builds are reproducible.
                                       {"build_snapshot", false},
                                       {"lucene_version", "9.12.3"},
                                       {"minimum_wire_compatibility_version", "7.10.0"},
                                       {"minimum_index_compatibility_version", "7.0.0"}});
    const Json response = Json::object({{"name", self.id()},
                                        {"cluster_name", status.cluster_id()},
                                        {"cluster_uuid", status.cluster_id().empty() ? "_na_" : status.cluster_id()},
                                        {"version", version},
                                        {"tagline", "The OpenSearch Project: https://opensearch.org/"}});
    std::string text = response.dump(call.bool_parameter("pretty", true));
    co_await call.respond_rendered(std::move(text));
}

Task<> cluster_state(Call& call) {
    const std::vector<std::string> metrics = requested_metrics(call, "metric", kStateMetrics);
    const bool is_flat = call.bool_parameter("flat_settings", false);
    const bool has_templates = call.path_value("index").empty();
    ClusterView view = co_await load_managed_view(call, call.bool_parameter("local", false));
    ResolveOptions options = expanding_to("all");
    options.ignore_unavailable = true;
    const Selection selection = co_await select_indices(call, Permission::kViewIndex, options);
    co_await add_indices(call, selection.indices, &view);
    if (has_metric(metrics, "metadata")) {
        for (const IndexPointer& index : selection.indices) call.hold(index->mapping_text().size());
    }
    const auto build = [&] {
        const std::string& cluster = view.status.cluster_id();
        Json out = Json::object({{"cluster_name", cluster}, {"cluster_uuid", cluster}});
        if (has_metric(metrics, "version")) {
            out.add("version", selection.metadata->version);
            out.add("state_uuid", str_cat(cluster, "-", selection.metadata->version));
        }
        for (const char* name : {"master_node", "cluster_manager_node"}) {
            const std::string& leader = view.status.leader_id();
            if (has_metric(metrics, name)) out.add(name, leader.empty() ? Json() : Json(leader));
        }
        if (has_metric(metrics, "blocks")) out.add("blocks", blocks_state(view));
        if (has_metric(metrics, "nodes")) {
            Json& nodes = out.add("nodes", Json::object());
            for (const pb::NodeStatus* node : view.select_nodes()) nodes.add(node->id(), node_summary(*node));
        }
        if (has_metric(metrics, "metadata")) {
            out.add("metadata", metadata_state(view, *selection.metadata, is_flat, has_templates));
        }
        add_routing_state(view, metrics, &out);
        return out;
    };
    co_await respond_built(call, build);
}

Task<> get_cluster_settings(Call& call) {
    const bool is_flat = call.bool_parameter("flat_settings", false);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    Json response = Json::object({{"persistent", render_settings(metadata->settings.persistent, is_flat)},
                                  {"transient", render_settings(metadata->settings.transient, is_flat)}});
    if (call.bool_parameter("include_defaults", false)) {
        FlatSettings defaults = metadata->settings.defaults();
        // Clients read these, and cannot change them. Data Prepper knows only the old name of the second.
        defaults["http.max_content_length"] = str_cat(Call::kBodyBytesMax >> 20, "mb");
        defaults["opendistro.index_state_management.enabled"] = str_cat(metadata->settings.applies_policies);
        response.add("defaults", render_settings(defaults, is_flat));
    }
    co_await call.respond(std::move(response));
}

Task<> put_cluster_settings(Call& call) {
    const bool is_flat = call.bool_parameter("flat_settings", false);
    Json request = co_await call.required_json_body();
    const auto body = std::make_shared<const Json>(std::move(request));
    co_await call.reauthorize(Permission::kManageCluster);
    const auto edit = [body](Metadata* draft) { draft->settings = draft->settings.updated(*body); };
    co_await call.shared.catalog.change(edit);
    const ClusterSettings given = ClusterSettings().updated(*body);
    for (const FlatSettings* scope : {&given.persistent, &given.transient}) {
        for (const auto& setting : *scope) call.audit(setting.first);
    }
    Json response = Json::object({{"acknowledged", true},
                                  {"persistent", render_settings(given.persistent, is_flat)},
                                  {"transient", render_settings(given.transient, is_flat)}});
    co_await call.respond(std::move(response));
}

Task<> cluster_stats(Call& call) {
    const Indices indices = co_await all_indices(call);
    const ClusterView view = co_await load_cluster_view(call, indices);
    const GatheredStats stats = co_await gather_stats(call, indices);
    const size_t nodes = view.select_nodes().size();
    Json response = Json::object({{"_nodes", Json::object({{"total", nodes}, {"successful", nodes}, {"failed", 0}})},
                                  {"cluster_name", view.status.cluster_id()},
                                  {"cluster_uuid", view.status.cluster_id()},
                                  {"timestamp", wall_ms(call)},
                                  {"status", health_name(view.overall_health())}});
    const ShardCounts& counts = view.counts;
    const double replication = static_cast<double>(counts.active - counts.active_primaries) /
                               static_cast<double>(std::max<uint64_t>(counts.active_primaries, 1));
    Json& of_indices = response.add("indices", Json::object({{"count", indices.size()}}));
    of_indices.add(
        "shards",
        Json::object({{"total", counts.active}, {"primaries", counts.active_primaries}, {"replication", replication}}));
    of_indices.add("docs", stats_to_json(stats.primaries, {"docs"}).get("docs"));
    Json sums = stats_to_json(stats.total, {"store", "fielddata", "query_cache", "completion", "segments"});
    for (Json::Member& member : sums.members()) of_indices.add(member.key, std::move(member.value));
    response.add("nodes", nodes_summary_stats(view));
    co_await respond_with_units(call, std::move(response));
}

}  // namespace sandstore::search::admin

// The tables of the _cat API. They have those of OpenSearch's columns for which Sandstore has a value.
#include <algorithm>

#include "search/base/values.h"
#include "search/index/index_changes.h"
#include "search/index/templates.h"
#include "search/time/date_format.h"
#include "services/search/admin/cat_table.h"
#include "services/search/admin/cluster_view.h"
#include "services/search/admin/handlers.h"
#include "services/search/admin/shard_stats.h"

namespace sandstore::search::admin {
namespace {

using enum CatColumn::Kind;

constexpr CatColumn kAliasColumns[] = {
    {"alias", "a", "alias name"},
    {"index", "i,idx", "index that the alias points to"},
    {"filter", "f,fi", "* if the alias has a filter"},
    {"routing.index", "ri,routingIndex", "index routing"},
    {"routing.search", "rs,routingSearch", "search routing"},
    {"is_write_index", "w,isWriteIndex", "whether this is the write index"},
};

constexpr CatColumn kAllocationColumns[] = {
    {"shards", "s", "data replicas on the node", kNumber},
    {"disk.indices", "di,diskIndices", "disk space used by indices", kBytes},
    {"disk.used", "du,diskUsed", "disk space used in total", kBytes},
    {"disk.avail", "da,diskAvail", "free disk space", kBytes},
    {"disk.total", "dt,diskTotal", "disk capacity", kBytes},
    {"disk.percent", "dp,diskPercent", "percentage of the disk in use", kNumber},
    {"host", "h", "host name"},
    {"ip", "", "IP address or host name"},
    {"node", "n", "node name"},
};

constexpr CatColumn kManagerColumns[] = {{"id", "", "node id"},
                                         {"host", "h", "host name"},
                                         {"ip", "", "IP address or host name"},
                                         {"node", "n", "node name"}};

constexpr CatColumn kHealthColumns[] = {
    {"epoch", "t,time", "seconds since 1970-01-01 00:00:00"},
    {"timestamp", "ts,hms,hhmmss", "time in HH:MM:SS"},
    {"cluster", "cl", "cluster name"},
    {"status", "st", "health status"},
    {"node.total", "nt,nodeTotal", "nodes that are up", kNumber},
    {"node.data", "nd,nodeData", "data nodes that are up", kNumber},
    {"discovered_cluster_manager", "dcm,dm,discovered_master", "whether the cluster has a leader", kNumber},
    {"shards", "sh,shards.total,shardsTotal", "active replicas", kNumber},
    {"pri", "p,shards.primary,shardsPrimary", "shards with an active replica", kNumber},
    {"relo", "r,shards.relocating,shardsRelocating", "replicas that are moving", kNumber},
    {"init", "i,shards.initializing,shardsInitializing", "replicas that are starting", kNumber},
    {"unassign", "u,shards.unassigned,shardsUnassigned", "replicas without a running node", kNumber},
    {"pending_tasks", "pt,pendingTasks", "always 0", kNumber},
    {"max_task_wait_time", "mtwt,maxTaskWaitTime", "always -", kNumber},
    {"active_shards_percent", "asp,activeShardsPercent", "percentage of active replicas", kNumber},
};

constexpr CatColumn kIndexColumns[] = {
    {"health", "h", "health status"},
    {"status", "s", "open or close"},
    {"index", "i,idx", "index name"},
    {"uuid", "id", "index UUID"},
    {"pri", "p,shards.primary,shardsPrimary", "number of shards", kNumber},
    {"rep", "r,shards.replica,shardsReplica", "number of further replicas", kNumber},
    {"docs.count", "dc,docsCount", "searchable documents", kNumber},
    {"docs.deleted", "dd,docsDeleted", "deleted documents that still take space", kNumber},
    {"creation.date", "cd", "creation time in milliseconds", kText, false},
    {"creation.date.string", "cds", "creation time", kText, false},
    {"store.size", "ss,storeSize", "disk space of all replicas", kBytes},
    {"pri.store.size", "", "disk space of one replica of each shard", kBytes},
    {"memory.total", "tm,memoryTotal", "memory in use", kBytes, false},
    {"pri.memory.total", "", "memory of one replica of each shard", kBytes, false},
};

// The tables of indices, shards and nodes end with these. That of indices also has each for one replica of each shard.
struct CountColumn {
    std::string_view primary_name;
    std::string_view aliases;
    std::string_view description;
    uint64_t ShardStats::*count;
};
constexpr CountColumn kCountColumns[] = {
    {"pri.flush.total", "ft,flushTotal", "flushes", &ShardStats::flush_total},
    {"pri.get.total", "gto,getTotal", "documents read by id", &ShardStats::get_total},
    {"pri.indexing.delete_total", "idto,indexingDeleteTotal", "documents deleted", &ShardStats::delete_total},
    {"pri.indexing.index_total", "iito,indexingIndexTotal", "documents indexed", &ShardStats::index_total},
    {"pri.merges.total", "mt,mergesTotal", "merges", &ShardStats::merge_total},
    {"pri.refresh.total", "rto,refreshTotal", "refreshes", &ShardStats::refresh_total},
    {"pri.search.query_total", "sqto,searchQueryTotal", "search requests served", &ShardStats::search_total},
    {"pri.segments.count", "sc,segmentsCount", "segments", &ShardStats::segments},
};

std::vector<CatColumn> with_count_columns(std::span<const CatColumn> own, bool has_primaries) {
    std::vector<CatColumn> columns(own.begin(), own.end());
    for (const CountColumn& column : kCountColumns) {
        const std::string_view name = column.primary_name.substr(std::string_view("pri.").size());
        columns.push_back({name, column.aliases, column.description, kNumber, false});
        if (has_primaries) columns.push_back({column.primary_name, "", column.description, kNumber, false});
    }
    return columns;
}

// Null statistics are unknown.
std::vector<Json> with_counts(std::vector<Json> cells, std::initializer_list<const ShardStats*> statistics) {
    for (const CountColumn& column : kCountColumns) {
        for (const ShardStats* stats : statistics)
            cells.push_back(stats != nullptr ? Json(stats->*column.count) : Json());
    }
    return cells;
}

constexpr CatColumn kNodeColumns[] = {
    {"id", "nodeId", "node id", kText, false},
    {"ip", "i", "IP address or host name"},
    {"port", "po", "port for other nodes", kText, false},
    {"http_address", "http", "address of the search API", kText, false},
    {"version", "v", "version of the OpenSearch API", kText, false},
    {"build", "b", "commit of the build", kText, false},
    {"disk.total", "dt,diskTotal", "disk capacity", kBytes, false},
    {"disk.used", "du,diskUsed", "disk space in use", kBytes, false},
    {"disk.avail", "d,da,disk,diskAvail", "free disk space", kBytes, false},
    {"disk.used_percent", "dup,diskUsedPercent", "percentage of the disk in use", kNumber, false},
    {"heap.current", "hc,heapCurrent", "memory that counts against --state-memory", kBytes, false},
    {"heap.percent", "hp,heapPercent", "percentage of --state-memory in use", kNumber},
    {"heap.max", "hm,heapMax", "the limit of --state-memory", kBytes, false},
    {"uptime", "u", "time since the node started", kMillis, false},
    {"node.role", "r,role,nodeRole", "m: cluster manager eligible, d: data, -: coordinating only"},
    {"node.roles", "rs,all roles", "roles"},
    {"cluster_manager", "cm,m,master", "*: the leader of the root group"},
    {"name", "n", "node name"},
};

constexpr CatColumn kPluginColumns[] = {
    {"id", "", "node id", kText, false},
    {"name", "n", "node name"},
    {"component", "c", "plugin name"},
    {"version", "v", "plugin version"},
    {"description", "d", "plugin details", kText, false},
};

constexpr CatColumn kShardColumns[] = {
    {"index", "i,idx", "index name"},
    {"shard", "s,sh", "shard number"},
    {"prirep", "p,pr,primaryOrReplica", "p: the first replica, normally the Raft leader; r: another one"},
    {"state", "st", "state of the replica"},
    {"docs", "d,dc", "searchable documents", kNumber},
    {"store", "sto", "disk space", kBytes},
    {"ip", "", "IP address or host name of the node"},
    {"id", "", "node id", kText, false},
    {"node", "n", "node name"},
    {"docs.deleted", "dd,docsDeleted", "deleted documents that still take space", kNumber, false},
    {"seq_no.max", "sqm,maxSeqNo", "highest sequence number", kNumber, false},
};

constexpr CatColumn kTemplateColumns[] = {
    {"name", "n", "template name"}, {"index_patterns", "t", "index patterns"},   {"order", "o,p", "order or priority"},
    {"version", "v", "version"},    {"composed_of", "c", "component templates"},
};

Json known_or_null(bool is_known, Json value) {
    return is_known ? std::move(value) : Json();
}

Json text_or_dash(const std::string& text) {
    return text.empty() ? "-" : text;
}

uint64_t disk_used_bytes(const pb::NodeStatus& node) {
    return node.chunks().disk_total_bytes() -
           std::min(node.chunks().disk_total_bytes(), node.chunks().disk_free_bytes());
}

Json percentage(uint64_t part, uint64_t whole) {
    return whole == 0 ? Json() : Json(100 * part / whole);
}

}  // namespace

Task<> cat_help(Call& call) {
    std::string text = "=^.^=\n";
    for (const char* table : {"aliases", "aliases/{alias}", "allocation", "cluster_manager", "count", "count/{index}",
                              "health", "indices", "indices/{index}", "nodes", "plugins", "repositories", "shards",
                              "shards/{index}", "snapshots/{repository}", "tasks", "templates"}) {
        str_append(&text, "/_cat/", table, "\n");
    }
    return call.respond_text(std::move(text));
}

Task<> cat_aliases(Call& call) {
    CatTable table(call, kAliasColumns);
    const std::vector<std::string> patterns = split_list(call.path_value("name"));
    const Selection selection = co_await select_indices(call, Permission::kViewIndex, expanding_to("all"));
    for (const IndexPointer& index : selection.indices) {
        for (const Alias& alias : index->aliases) {
            if (!is_selected(patterns, alias.name)) continue;
            table.add_row({alias.name, index->name, alias.filter.is_null() ? "-" : "*",
                           text_or_dash(alias.index_routing), text_or_dash(alias.search_routing),
                           alias.is_write_index ? Json(*alias.is_write_index) : "-"});
        }
    }
    co_await table.respond();
}

Task<> cat_allocation(Call& call) {
    CatTable table(call, kAllocationColumns);
    const Indices indices = co_await all_indices(call);
    const ClusterView view = co_await load_cluster_view(call, indices);
    GatheredStats stats = co_await gather_stats(call, indices);
    std::map<std::string, uint64_t> replicas;
    for (const IndexView& index : view.indices) {
        for (const ShardView& shard : index.shards) {
            for (const ShardCopy& copy : shard.copies) ++replicas[copy.node];
        }
    }
    for (const pb::NodeStatus* node : view.select_nodes(call.path_value("nodes"))) {
        if (!holds_shards(*node)) continue;
        const pb::ChunkStats& disk = node->chunks();
        table.add_row({replicas[node->id()], stats.by_node[node->id()].disk_bytes, disk_used_bytes(*node),
                       disk.disk_free_bytes(), disk.disk_total_bytes(),
                       percentage(disk_used_bytes(*node), disk.disk_total_bytes()), node_host(*node), node_host(*node),
                       node->id()});
    }
    if (replicas[""] > 0)
        table.add_row({replicas[""], Json(), Json(), Json(), Json(), Json(), Json(), Json(), "UNASSIGNED"});
    co_await table.respond();
}

Task<> cat_cluster_manager(Call& call) {
    CatTable table(call, kManagerColumns);
    const ClusterView view = co_await load_managed_view(call, call.bool_parameter("local", false));
    if (const pb::NodeStatus* node = view.find_node(view.status.leader_id())) {
        table.add_row({node->id(), node_host(*node), node_host(*node), node->id()});
    } else {
        table.add_row({"-", "-", "-", "-"});
    }
    co_await table.respond();
}

Task<> cat_health(Call& call) {
    CatTable table(call, kHealthColumns);
    ClusterView view = co_await load_managed_view(call, false);
    const Indices indices = co_await all_indices(call);
    co_await add_indices(call, indices, &view);
    const ShardCounts& counts = view.counts;
    table.add_row({cat_epoch(call), cat_time_of_day(call), view.status.cluster_id(), health_name(view.overall_health()),
                   view.select_nodes().size(), view.data_nodes_up(), true, counts.active, counts.active_primaries,
                   counts.relocating, counts.initializing, counts.unassigned, 0, "-",
                   str_format("%.1f%%", counts.active_percent())});
    co_await table.respond();
}

Task<> cat_indices(Call& call) {
    const std::vector<CatColumn> columns = with_count_columns(kIndexColumns, true);
    CatTable table(call, columns);
    std::optional<Health> wanted;
    if (const std::string* health = call.parameter("health")) wanted = parse_health(*health);
    const Selection selection = co_await select_indices(call, Permission::kViewIndex, expanding_to("open,closed"));
    const ClusterView view = co_await load_cluster_view(call, selection.indices);
    const GatheredStats gathered = co_await gather_stats(call, selection.indices);
    const DateFormat date_format;
    for (size_t i = 0; i < view.indices.size(); ++i) {
        const IndexView& entry = view.indices[i];
        if (wanted && entry.counts.health != *wanted) continue;
        const IndexDefinition& index = *entry.index;
        const IndexStats& stats = gathered.indices[i];
        const auto figure = [&](uint64_t value) { return known_or_null(stats.has_answers, value); };
        const int64_t created_ms = index.settings().creation_date_ms;
        table.add_row(
            with_counts({health_name(entry.counts.health), index.is_open() ? "open" : "close", index.name, index.uuid,
                         entry.shards.size(), entry.replicas, figure(stats.primaries.documents),
                         figure(stats.primaries.deleted_documents), created_ms, date_format.format(created_ms),
                         figure(stats.total.disk_bytes), figure(stats.primaries.disk_bytes),
                         figure(stats.total.memory_bytes), figure(stats.primaries.memory_bytes)},
                        {stats.has_answers ? &stats.total : nullptr, stats.has_answers ? &stats.primaries : nullptr}));
    }
    co_await table.respond();
}

Task<> cat_nodes(Call& call) {
    const std::vector<CatColumn> columns = with_count_columns(kNodeColumns, false);
    CatTable table(call, columns);
    const ClusterView view = co_await load_cluster_view(call);
    GatheredStats stats;
    if (table.uses_columns_from(std::size(kNodeColumns))) {  // Only the counts need every shard and the catalog.
        const Indices indices = co_await all_indices(call);
        stats = co_await gather_stats(call, indices);
    }
    for (const pb::NodeStatus* node : view.select_nodes()) {
        std::string roles;
        for (const std::string& role : node_roles(*node)) str_append(&roles, roles.empty() ? "" : ",", role);
        const std::string letters =
            str_cat(holds_shards(*node) ? "d" : "", node->node_profile().no_master() ? "" : "m");
        const pb::ChunkStats& disk = node->chunks();
        const pb::MemoryStatus& memory = node->memory();
        table.add_row(with_counts(
            {node->id(), node_host(*node), node->address().substr(node->address().rfind(':') + 1),
             text_or_dash(node_http_address(*node)), kOpenSearchVersion, node->commit(), disk.disk_total_bytes(),
             disk_used_bytes(*node), disk.disk_free_bytes(),
             percentage(disk_used_bytes(*node), disk.disk_total_bytes()), memory.used_bytes(),
             percentage(memory.used_bytes(), memory.limit_bytes()), memory.limit_bytes(), node->uptime_us() / 1000,
             text_or_dash(letters), text_or_dash(roles), node->id() == view.status.leader_id() ? "*" : "-", node->id()},
            {&stats.by_node[node->id()]}));
    }
    co_await table.respond();
}

Task<> cat_plugins(Call& call) {
    CatTable table(call, kPluginColumns);
    co_await table.respond();
}

Task<> cat_shards(Call& call) {
    const std::vector<CatColumn> columns = with_count_columns(kShardColumns, false);
    CatTable table(call, columns);
    const Selection selection = co_await select_indices(call, Permission::kViewIndex, expanding_to("all"));
    const ClusterView view = co_await load_cluster_view(call, selection.indices);
    GatheredStats gathered = co_await gather_stats(call, selection.indices);
    for (size_t i = 0; i < view.indices.size(); ++i) {
        gathered.indices[i].shards.resize(view.indices[i].shards.size());
        for (const ShardView& shard : view.indices[i].shards) {
            std::map<std::string, ShardStats>& by_node = gathered.indices[i].shards[shard.number];
            for (const ShardCopy& copy : shard.copies) {
                const pb::NodeStatus* node = view.find_node(copy.node);
                const bool is_known = by_node.contains(copy.node);
                const ShardStats stats = is_known ? by_node[copy.node] : ShardStats();
                const std::string where =
                    copy.relocating_node.empty() ? copy.node : copy.node + " -> " + copy.relocating_node;
                table.add_row(with_counts(
                    {view.indices[i].index->name, shard.number, &copy == shard.copies.data() ? "p" : "r",
                     copy.state_name(), known_or_null(is_known, stats.documents),
                     known_or_null(is_known, stats.disk_bytes), node != nullptr ? Json(node_host(*node)) : Json(),
                     known_or_null(node != nullptr, copy.node), known_or_null(node != nullptr, where),
                     known_or_null(is_known, stats.deleted_documents),
                     known_or_null(is_known, static_cast<int64_t>(stats.next_seq_no) - 1)},
                    {is_known ? &stats : nullptr}));
            }
        }
    }
    co_await table.respond();
}

Task<> cat_templates(Call& call) {
    CatTable table(call, kTemplateColumns);
    const std::vector<std::string> patterns = split_list(call.path_value("name"));
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    for (const TemplateKind kind : {TemplateKind::kLegacy, TemplateKind::kComposable}) {
        for (const auto& [name, stored] : metadata->templates(kind)) {
            if (!is_selected(patterns, name)) continue;
            table.add_row({name, str_cat("[", join_names(stored->patterns), "]"), stored->priority,
                           stored->version ? Json(*stored->version) : Json(),
                           kind == TemplateKind::kLegacy ? "" : str_cat("[", join_names(stored->composed_of), "]")});
        }
    }
    co_await table.respond();
}

}  // namespace sandstore::search::admin

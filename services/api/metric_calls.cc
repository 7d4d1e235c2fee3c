// Figures of the whole cluster: parts and sums of its status. For their history there is /metrics of each node.
#include "services/api/calls.h"

namespace sandstore::api {
namespace {

constexpr const char* kStorage[] = {"chunks", "chunk_bytes", "garbage_bytes", "disk_total_bytes", "disk_free_bytes"};
constexpr const char* kRates[] = {"requests_per_second", "mutations_per_second", "syncs_per_second",
                                  "received_bytes_per_second", "sent_bytes_per_second"};

void add(std::span<const char* const> names, const Json::Value& from, Json::Value* sum) {
    for (const char* name : names) (*sum)[name] = (*sum)[name].asUInt64() + from[name].asUInt64();
}

// Not the rows: who may see the cluster need not be somebody who may see keys.
Json::Value json_of(const s3::Comparison& found) {
    Json::Value json;
    if (found.ended_us == 0) return json;
    json["ended_at_ms"] = found.ended_us / 1000;
    json["groups"] = found.groups;
    json["rows"] = found.rows;
    json["undecided"] = found.undecided;
    json["given_up"] = found.given_up;
    json["differences"] = Json::arrayValue;
    for (const s3::Difference& one : found.differences) {
        Json::Value& line = json["differences"].append(Json::objectValue);
        line["table"] = one.table;
        line["group"] = one.group;
        line["nodes"].append(one.node);
        line["nodes"].append(one.other_node);
    }
    return json;
}

}  // namespace

Answer get_metrics(Call& call) {
    const Json::Value nodes = co_await get_nodes(call);
    Json::Value json;
    json["nodes"] = nodes.size();
    for (const Json::Value& node : nodes) {
        json["nodes_up"] = json["nodes_up"].asUInt() + node["up"].asUInt();
        add(kRates, node["figures"], &json["rates"]);
        add(kStorage, node, &json["storage"]);
    }
    co_return json;
}

Answer get_node_metrics(Call& call) {
    const Json::Value node = co_await get_node(call);
    Json::Value json;
    for (const char* name : {"id", "up", "lag", "figures"}) json[name] = node[name];
    add(kStorage, node, &json["storage"]);
    co_return json;
}

Answer get_storage(Call& call) {
    const Json::Value nodes = co_await get_nodes(call);
    Json::Value json;
    for (const Json::Value& node : nodes) {
        add(kStorage, node, &json["total"]);
        add(kStorage, node, &json["nodes"][node["id"].asString()]);
    }
    co_return json;
}

Answer get_replication(Call& call) {
    const Json::Value status = co_await get_status(call);
    Json::Value json;
    json["intact"] = status["intact"];
    json["copies"] = status["copies"];
    json["ranges"] = json_of(call.api.anti_entropy.last());
    for (const Json::Value& node : status["nodes"]) {
        for (const char* name : {"lag", "scrub"}) json["nodes"][node["id"].asString()][name] = node[name];
    }
    co_return json;
}

Answer compare(Call& call) {
    co_await call.api.anti_entropy.compare(true);
    co_return json_of(call.api.anti_entropy.last());
}

}  // namespace sandstore::api

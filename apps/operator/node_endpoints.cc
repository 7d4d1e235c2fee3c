#include "apps/operator/node_endpoints.h"

#include "apps/operator/node_calls.h"
#include "runtime/json/strict_json.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

std::optional<pb::NodeStatus> ask_for_endpoints(NodeCalls& node, uint64_t timeout_us, std::string* error) {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    const std::optional<pb::ClusterStatus> status = node.cluster_status(request, timeout_us, error);
    if (status) return status->nodes().empty() ? pb::NodeStatus() : status->nodes(0);
    if (!is_denied(*error)) return std::nullopt;
    pb::AccessCall call;
    call.set_method("GET");
    call.set_path("endpoints");
    const Message reply = node.ask(message_of(std::move(call)), timeout_us);
    if (reply->access_reply().code() != 200) return std::nullopt;
    const std::optional<Json::Value> json = parse_json(reply->access_reply().json(), error);
    if (!json) return std::nullopt;
    pb::NodeStatus endpoints;
    endpoints.set_http_address(json_string(*json, "http_address").value_or(""));
    endpoints.set_s3_url(json_string(*json, "s3_url").value_or(""));
    endpoints.set_s3_region(json_string(*json, "s3_region").value_or(""));
    return endpoints;
}

}  // namespace

std::optional<pb::NodeStatus> endpoints_of(const std::vector<std::string>& servers, uint64_t timeout_us,
                                           std::string* error) {
    NodeCalls calls(servers);
    std::optional<pb::NodeStatus> node = ask_for_endpoints(calls, timeout_us, error);
    if (node) node->set_address(calls.server());
    return node;
}

std::string reachable_address(std::string listener, const std::string& node_address) {
    const size_t slashes = listener.find("//");
    const size_t start = slashes == std::string::npos ? 0 : slashes + 2;
    const std::string host = listener.substr(start, listener.rfind(':') - start);
    if (!host.empty() && host != "0.0.0.0" && host != "[::]") return listener;
    const std::string known = node_address.substr(0, node_address.rfind(':'));
    return listener.replace(start, host.size(), known.empty() ? "127.0.0.1" : known);
}

}  // namespace sandstore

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
    if (!node.was_denied()) return std::nullopt;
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
                                           std::string* error, bool* is_denied) {
    NodeCalls calls(servers);
    std::optional<pb::NodeStatus> node = ask_for_endpoints(calls, timeout_us, error);
    *is_denied = !node && calls.was_denied();
    if (node) node->set_address(calls.server());
    return node;
}

}  // namespace sandstore

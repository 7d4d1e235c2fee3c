#include "apps/s3/local_service.h"

#include <chrono>
#include <thread>

#include "apps/common/client_flags.h"
#include "apps/common/demo_socket.h"
#include "apps/common/key_flags.h"
#include "apps/common/missing_cluster.h"
#include "apps/common/saved_settings.h"
#include "apps/operator/node_calls.h"
#include "apps/operator/node_endpoints.h"
#include "net/address.h"
#include "net/channel.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"

namespace sandstore::s3 {
namespace {

Credential root_of_node(const Environment& environment) {
    std::optional<AccessKey> root = root_key_in(environment);
    const std::string cluster_key_file = plain_variable(environment, "SANDSTORE_CLUSTER_KEY_FILE");
    if (!root && !cluster_key_file.empty()) root = cluster_key_in(cluster_key_file).root();
    return root ? Credential{root->id, root->secret, ""} : Credential();
}

std::optional<Endpoint::Options> service_of_node(const Environment& environment, const Credential& own) {
    std::string error;
    std::optional<HostPort> address = parse_listen_address(plain_variable(environment, "SANDSTORE_S3_LISTEN"), &error);
    if (!address || address->port == 0) return std::nullopt;
    if (address->host.empty() || address->host == "0.0.0.0" || address->host == "::") address->host = "127.0.0.1";
    const bool is_plain = plain_variable(environment, "SANDSTORE_TLS") == "off";
    const std::string ca_file = is_plain ? "" : plain_variable(environment, "SANDSTORE_TLS_CA");
    return Endpoint::Options{str_cat(ca_file.empty() ? "http://" : "https://", to_string(*address)),
                             own.access_key.empty() ? root_of_node(environment) : own, "", ca_file};
}

std::optional<Endpoint::Options> service_of_demo() {
    for (const std::string& server : servers_in(FLAGS_servers)) {
        Environment demo = ask_demo_socket(server);
        if (demo.empty()) continue;
        return Endpoint::Options{
            demo["AWS_ENDPOINT_URL"], {demo["AWS_ACCESS_KEY_ID"], demo["AWS_SECRET_ACCESS_KEY"], ""}, "", ""};
    }
    return std::nullopt;
}

struct GatewaySearch {
    std::optional<pb::NodeStatus> found;
    bool has_response = false;
    bool is_complete = false;  // Asking again would find no more.
};

bool serves_s3(const pb::NodeStatus& node) {
    return !node.s3_url().empty() && !node.view().cut_off() && !node.view().condition().stopping();
}

// The nodes of --servers come first, because the addresses that the others advertise may be unreachable from here.
GatewaySearch find_gateway(std::vector<std::string> servers, uint64_t timeout_us) {
    GatewaySearch search;
    std::vector<std::string> responding;
    std::string error;
    while (!servers.empty()) {
        bool is_denied = false;
        const std::optional<pb::NodeStatus> node = endpoints_of(servers, timeout_us, &error, &is_denied);
        if (is_denied) throw std::runtime_error(error);
        if (!node) break;
        search.has_response = true;
        if (!node->s3_url().empty())
            search.found = node;  // Even a node that is cut off may serve reads, or soon again.
        if (serves_s3(*node)) return search;
        responding.push_back(node->address());
        std::erase(servers, node->address());
    }
    if (responding.empty()) return search;
    NodeCalls calls(responding);
    const std::optional<pb::ClusterStatus> all = calls.cluster_status(false, timeout_us, &error);
    search.is_complete =
        all ? std::ranges::all_of(all->nodes(), &pb::NodeStatus::up) : calls.was_denied() && servers.empty();
    if (!all) return search;
    for (const pb::NodeStatus& node : all->nodes()) {
        if (!node.up() || node.s3_url().empty()) continue;
        if (!search.found || (serves_s3(node) && !serves_s3(*search.found))) search.found = node;
    }
    return search;
}

// Waits for nodes that are restarting or busy, but not if every connection is refused.
pb::NodeStatus await_gateway(const ClientOptions& cluster) {
    using Clock = std::chrono::steady_clock;
    constexpr std::chrono::milliseconds kPause(200), kRefusedWithin(1000);
    const Clock::time_point began = Clock::now();
    for (bool has_response = false;; std::this_thread::sleep_for(kPause)) {
        const GatewaySearch search = find_gateway(cluster.servers, cluster.timeout_us);
        if (search.found) return *search.found;
        has_response = has_response || search.has_response;
        const Clock::duration waited = Clock::now() - began;
        const bool is_hopeless = search.is_complete || (!has_response && waited < kRefusedWithin);
        if (!is_hopeless && waited < std::chrono::microseconds(cluster.timeout_us)) continue;
        if (const std::string advice = has_response ? "" : advice_without_cluster(); !advice.empty())
            throw std::invalid_argument(
                str_cat("no S3 endpoint. ", advice, " For another service, use --endpoint-url"));
        throw std::invalid_argument(str_cat("no S3 endpoint: use --endpoint-url or set AWS_ENDPOINT_URL; ",
                                            !has_response ? "no node of --servers responds"
                                            : search.is_complete
                                                ? "no node of the cluster reports an --s3-listen address"
                                                : "some nodes are down, and no other has an --s3-listen address"));
    }
}

std::string gateway_url(const pb::NodeStatus& node) {
    std::string url = reachable_address(node.s3_url(), node.address());
    return program_security() ? url.replace(0, url.find(':'), "https") : url;
}

Endpoint::Options service_of_cluster(const Environment& environment, Credential who) {
    const ClientOptions cluster = options_of_optional_cluster();
    const pb::NodeStatus node = await_gateway(cluster);
    if (const std::optional<AccessKey> key = access_key_from_flags(); key && who.access_key.empty())
        who = {key->id, key->secret, ""};
    if (who.access_key.empty()) who = root_of_node(environment);
    who.region = node.s3_region();
    Endpoint::Options options{gateway_url(node), who, "", program_security() ? flag_value("tls_ca") : ""};
    if (FLAGS_servers.empty()) return options;  // The default servers may belong to different clusters.
    options.find_gateway = [servers = cluster.servers, timeout_us = cluster.timeout_us] {
        const GatewaySearch search = find_gateway(servers, timeout_us);
        return search.found ? gateway_url(*search.found) : "";
    };
    return options;
}

}  // namespace

Endpoint::Options local_service(const Credential& own) {
    const Environment environment = environment_with_saved_root_key();
    std::optional<Endpoint::Options> found;
    if (flag_source("servers") != "command line" && flag_source("profile") != "command line")
        found = service_of_node(environment, own);
    if (!found) found = service_of_demo();
    return found ? *found : service_of_cluster(environment, own);
}

}  // namespace sandstore::s3

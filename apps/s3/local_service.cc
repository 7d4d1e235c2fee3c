#include "apps/s3/local_service.h"

#include "apps/common/client_flags.h"
#include "apps/common/demo_socket.h"
#include "apps/common/key_flags.h"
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
    for (const std::string& server : servers_from_flags()) {
        Environment demo = ask_demo_socket(server);
        if (demo.empty()) continue;
        return Endpoint::Options{
            demo["AWS_ENDPOINT_URL"], {demo["AWS_ACCESS_KEY_ID"], demo["AWS_SECRET_ACCESS_KEY"], ""}, "", ""};
    }
    return std::nullopt;
}

// The nodes of --servers come first, because the addresses that the others advertise may be unreachable from here.
pb::NodeStatus node_with_s3() {
    const ClientOptions cluster = client_options_from_flags();
    std::vector<std::string> responding;
    std::string error;
    for (const std::string& server : cluster.servers) {
        std::optional<pb::NodeStatus> node = endpoints_of(server, cluster.timeout_us, &error);
        if (!node && is_denied(error)) throw std::runtime_error(error);
        if (!node) continue;
        node->set_address(server);
        const bool serves = !node->view().cut_off() && !node->view().condition().stopping();
        if (serves && !node->s3_url().empty()) return *node;
        responding.push_back(server);
    }
    if (!responding.empty()) {
        const pb::ClusterStatus all =
            NodeCalls(responding).cluster_status(false, cluster.timeout_us, &error).value_or(pb::ClusterStatus());
        for (const pb::NodeStatus& node : all.nodes()) {
            if (node.up() && !node.s3_url().empty()) return node;
        }
    }
    throw std::invalid_argument(str_cat("no S3 endpoint: use --endpoint-url or set AWS_ENDPOINT_URL; ",
                                        responding.empty() ? "no node of --servers responds"
                                                           : "no node of the cluster reports an --s3-listen address"));
}

Endpoint::Options service_of_cluster(const Environment& environment, Credential who) {
    const pb::NodeStatus node = node_with_s3();
    if (const std::optional<AccessKey> key = access_key_from_flags(); key && who.access_key.empty())
        who = {key->id, key->secret, ""};
    if (who.access_key.empty()) who = root_of_node(environment);
    who.region = node.s3_region();
    std::string url = reachable_address(node.s3_url(), node.address());
    if (program_security()) url.replace(0, url.find(':'), "https");
    return {url, who, "", program_security() ? flag_value("tls_ca") : ""};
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

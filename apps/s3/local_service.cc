#include "apps/s3/local_service.h"

#include "apps/common/client_flags.h"
#include "apps/common/demo_socket.h"
#include "apps/common/key_flags.h"
#include "net/address.h"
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

std::optional<Endpoint::Options> service_of_demo(const Environment& environment) {
    for (const std::string& server : servers_in(plain_variable(environment, "SANDSTORE_SERVERS"))) {
        Environment demo = ask_demo_socket(server);
        if (demo.empty()) continue;
        return Endpoint::Options{
            demo["AWS_ENDPOINT_URL"], {demo["AWS_ACCESS_KEY_ID"], demo["AWS_SECRET_ACCESS_KEY"], ""}, "", ""};
    }
    return std::nullopt;
}

}  // namespace

std::optional<Endpoint::Options> local_service(const Credential& own) {
    const Environment environment = process_environment();
    std::optional<Endpoint::Options> node = service_of_node(environment, own);
    return node ? std::move(node) : service_of_demo(environment);
}

}  // namespace sandstore::s3

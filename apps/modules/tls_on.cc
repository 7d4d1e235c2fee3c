// TLS=on: all that needs cryptography: secure connections and their certificates, identities, encrypted disks, S3.
#include <algorithm>

#include "apps/access/access_commands.h"
#include "apps/common/add_bucket_view.h"
#include "apps/common/commands.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/key_flags.h"
#include "apps/common/modules.h"
#include "apps/common/security_flags.h"
#include "apps/common/volatile_storage.h"
#include "apps/gateways/minio_mode.h"
#include "apps/gateways/node_etcd_api.h"
#include "apps/gateways/node_gates.h"
#include "apps/gateways/node_https.h"
#include "apps/gateways/node_s3.h"
#include "apps/minio/drives_host.h"
#include "apps/minio/minio_commands.h"
#include "apps/s3/s3_commands.h"
#include "apps/setup/join_service.h"
#include "apps/setup/node_upkeep.h"
#include "apps/setup/setup_commands.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/text.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/cluster_certificates.h"

namespace sandstore {

namespace {

void read_node_flags(NodeOptions* options) {
    add_recorded_members(options);
    read_gate_flags(options);
    read_https_flags(options);
    read_s3_flags(options);
    read_etcd_api_flags(options);
}

std::string check_node(const NodeOptions& options) {
    std::string error = problem_with_gate_flags();
    if (error.empty()) error = problem_with_upkeep_flags(options);
    if (error.empty()) error = problem_with_https_flags();
    if (error.empty()) error = problem_with_s3_flags();
    if (error.empty()) error = problem_with_etcd_api_flags();
    if (!error.empty() || !security_from_flags(&error)) return error;
    if (certificate_file().empty())
        return "a node with TLS needs --tls-cert and --tls-key; create them with `sandstore cert node`";
    const std::vector<CertificateFacts> certificates =
        read_certificate_facts(read_pem_file(certificate_file(), &error).value_or(""));
    if (certificates.empty())
        return str_cat("cannot read a certificate from ", certificate_file(), error.empty() ? "" : ": ", error);
    const std::vector<std::string>& names = certificates.front().hosts;
    if (std::ranges::find(names, options.node_id) != names.end()) return "";
    return str_cat("the certificate ", certificate_file(), " is not valid for node ", options.node_id,
                   ": its DNS names must include the node ID (run `sandstore cert node --node-id=", options.node_id,
                   "` to create one)");
}

std::string secure(const std::string& directory, std::span<const std::string> node_ids, const std::string& client) {
    const std::string key_file = directory + "/cluster.key";
    std::string problem = make_cluster_certificates(directory, node_ids, client);
    if (problem.empty()) problem = make_cluster_key(key_file);
    use_certificates(directory, client);
    use_cluster_key(key_file);
    return problem;
}

std::vector<std::string_view> node_flags() {
    std::vector<std::string_view> names = tls_flags();
    names.insert(names.end(), {"certs_dir", "tls_ca_key_file", "tls_cert_lifetime", "members_file"});
    for (const std::string_view name : gate_flags()) names.push_back(name);
    names.insert(names.end(), {"http_data_api", "proxy_protocol_from", "forwarded_for_from"});
    for (const std::string_view name : encryption_flags()) names.push_back(name);
    return names;
}

void log_volatile_keys(const NodeDoors& node) {
    Dispatcher& dispatcher = node.runtime.dispatcher();
    for (const char* flag : kKeyFileFlags) {
        // A server's drives have the keys that its nodes read from memory.
        if (minio_mode().store_keys && std::string_view(flag) != "encryption_key_file") continue;
        const std::string risk = risk_of_key_file(flag_value(flag), node.options.data_directory);
        if (risk.empty()) continue;
        dispatcher.logger().write(LogLevel::kWarning, dispatcher.wall_us(), "main",
                                  str_cat("The key file ", risk, "; ", kVolatileKeyAdvice), {});
    }
}

std::shared_ptr<void> open_services(const NodeDoors& node) {
    log_volatile_keys(node);
    add_join_routes(node);
    std::vector services{start_upkeep(node), open_doors(node)};
    if (tools_module().open_doors) services.push_back(tools_module().open_doors(node));
    return std::make_shared<std::vector<std::shared_ptr<void>>>(std::move(services));
}

std::vector<Command> commands() {
    enable_node_drives();
    std::vector<Command> all = record_commands();
    all.insert(all.begin(), {{"init", init_command, "create a cluster with TLS and authentication on this machine"},
                             {"join", join_command, "add this machine to a cluster, with a token"},
                             {"leave", leave_command, "remove this machine from its cluster, and erase its keys"},
                             {"token", token_command, "create, list and revoke join tokens"},
                             {"login", login_command, "save a cluster's addresses and your key as a profile"},
                             {"logout", logout_command, "delete a profile"},
                             {"env", env_command, "print the variables for aws, etcdctl and curl"}});
    all.push_back({"audit", audit_command, "verify the integrity of an audit log"});
    all.push_back({"cert", cert_command, "create, inspect and revoke TLS certificates"});
    all.push_back({"s3", s3_command, "manage S3 buckets and objects, like `aws s3`"});
    all.push_back({"migrate", migrate_command, "copy a bucket between S3 services, or import a running etcd"});
    all.push_back({"server", server_command, "run a server in place of `minio server`"});
    return all;
}

}  // namespace

const Module& tls_module() {
    static const Module kModule = {
        .option = "TLS",
        .value = "on",
        .node_flags = node_flags(),
        .read_flags = read_node_flags,
        .check = check_node,
        .gates = make_gates,
        .open_doors = open_services,
        .s3_flags = s3_flags(),
        .etcd_api_flags = etcd_api_flags(),
        .add_bucket_view = [](EventRuntime& runtime, uint64_t timeout_us) { add_bucket_view(runtime, timeout_us); },
        .open_buckets = s3::open_buckets,
        .secure = secure,
        .commands = commands(),
        .cluster_commands = {{"rotate-keys", rotate_keys_command, "replace the cluster key and the CA", "rotate-keys"}},
        .policy_commands = policy_record_commands(),
    };
    return kModule;
}

}  // namespace sandstore

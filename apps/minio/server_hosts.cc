#include "apps/minio/server_hosts.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "apps/common/key_flags.h"
#include "apps/operator/http_request.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

constexpr int kOwnNameWaitS = 30;  // Kubernetes publishes a pod's name after it has started.
// Hosts that share a machine have S3 ports such as 9001 and 9002, and their nodes' ports must not overlap.
constexpr uint16_t kFirstPeerPort = 19'000;
constexpr uint16_t kPeerPortsOfHost = 100;

bool listens_everywhere(const HostPort& address) {
    return address.host.empty() || address.host == "0.0.0.0" || address.host == "::";
}

std::vector<HostPort> resolved_addresses(const HostPort& server) {
    HttpUrl url;
    url.server = server;
    std::string ignored;
    return url.resolve(&ignored);
}

bool is_address_of_machine(HostPort address) {
    address.port = 0;
    const SocketAddress numeric = numeric_address(address).value_or(SocketAddress());
    const FileDescriptor probe(::socket(numeric.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    return probe.open() && ::bind(probe.number(), numeric.get(), numeric.length) == 0;
}

// As in MinIO: the one whose address and port this process listens on.
size_t own_listed_host(const std::vector<ListedHost>& hosts, const HostPort& s3, bool may_wait) {
    const std::vector<HostPort> listened = listens_everywhere(s3) ? std::vector<HostPort>() : resolved_addresses(s3);
    const auto is_own = [&](const HostPort& address) {
        return listens_everywhere(s3) ? is_address_of_machine(address)
                                      : std::ranges::count(listened, address.host, &HostPort::host) > 0;
    };
    for (int waited_s = 0;; ++waited_s) {
        std::vector<size_t> own;
        std::string unresolved;
        for (size_t i = 0; i < hosts.size(); ++i) {
            if (hosts[i].server.port != s3.port) continue;
            const std::vector<HostPort> addresses = resolved_addresses(hosts[i].server);
            if (addresses.empty()) str_append(&unresolved, " ", hosts[i].server.host);
            if (std::ranges::any_of(addresses, is_own)) own.push_back(i);
        }
        if (own.size() == 1) return own[0];
        if (!own.empty()) {
            throw std::invalid_argument(str_cat("both ", hosts[own[0]].server.host, " and ", hosts[own[1]].server.host,
                                                " are this machine; choose one with --address=HOST:", s3.port));
        }
        if (unresolved.empty() || !may_wait || waited_s == kOwnNameWaitS) {
            throw std::invalid_argument(str_cat("none of the URLs names this machine with the port ", s3.port,
                                                " of --address", unresolved.empty() ? "" : "; cannot resolve",
                                                unresolved));
        }
        ::sleep(1);
    }
}

void describe_listed_host(const std::vector<std::string>& urls, const MinioVariables& variables, bool may_wait,
                          DrivesHost* host) {
    Environment& node = host->variables;
    for (const char* name : {"SANDSTORE_TLS", "SANDSTORE_TLS_CA", "SANDSTORE_TLS_CERT", "SANDSTORE_TLS_KEY"}) {
        if (node.contains(name)) {
            throw std::invalid_argument(
                str_cat(name, " cannot be set with URLs, because the hosts create their own CA; use --certs-dir"));
        }
    }
    std::string error;
    const std::optional<HostPort> s3 = parse_listen_address(node.at("SANDSTORE_S3_LISTEN"), &error);
    if (!s3) throw std::invalid_argument(error);
    std::vector<ListedHost> hosts = expand_hosts(urls, s3->port);
    const size_t index = own_listed_host(hosts, *s3, may_wait);
    HostWishes& wishes = host->wishes;
    wishes.form = HostWishes::Form::kListed;
    wishes.paths = hosts[index].drives;
    wishes.name = hosts[index].name;
    wishes.first_address.host = hosts[index].server.host;
    wishes.is_first = index == 0;
    for (const ListedHost& each : hosts)
        str_append(&wishes.list, wishes.list.empty() ? "" : " ", to_string(each.server));
    const auto port = static_cast<uint16_t>(kFirstPeerPort + kPeerPortsOfHost * (s3->port % kPeerPortsOfHost));
    node.emplace("SANDSTORE_LISTEN", to_string(HostPort{s3->host, port}));
    hosts.erase(hosts.begin() + static_cast<std::ptrdiff_t>(index));
    host->other_hosts = std::move(hosts);
    const AccessKey root = root_key_in(node).value();
    host->seal.emplace(root.id, root.secret, variables.former_root_password);
}

}  // namespace

DrivesHost describe_server_host(const std::vector<std::string>& arguments, const std::string& metadata_drives,
                                const MinioVariables& variables, bool may_wait) {
    DrivesHost host{.wishes = {}, .variables = variables.node};
    HostWishes& wishes = host.wishes;
    if (names_hosts(arguments)) {
        describe_listed_host(arguments, variables, may_wait, &host);
    } else {
        wishes.paths = expand_drives(arguments);
    }
    size_t drives = wishes.paths.size();
    for (const ListedHost& other : host.other_hosts) drives += other.drives.size();
    if (variables.parity >= kPromisedFailuresMax && drives > 2 * kPromisedFailuresMax)
        host.tolerate = kPromisedFailuresMax;
    host.add_metadata_drives(metadata_drives);
    wishes.new_server = to_hex(random_bytes(8));
    wishes.has_default_credentials = variables.has_default_credentials;
    wishes.mixes_mounts = variables.is_in_ci;
    wishes.system_disk_bytes_max = variables.system_disk_bytes_max;
    wishes.single_node = plain_variable(host.variables, "SANDSTORE_NODE_ID");
    if (wishes.single_node.empty()) wishes.single_node = "node-1";
    const std::string listen = plain_variable(host.variables, "SANDSTORE_LISTEN");
    if (listen.empty() || (wishes.paths.size() == 1 && !host.seal)) return host;
    std::string ignored;
    const HostPort first = parse_listen_address(listen, &ignored).value_or(HostPort());
    if (first.port == 0 || first.port + wishes.paths.size() - 1 > UINT16_MAX)
        throw std::invalid_argument(str_cat("bad value \"", listen, "\" in SANDSTORE_LISTEN: expected host:port"));
    if (!host.seal) wishes.first_address.host = first.host.empty() ? "127.0.0.1" : first.host;
    wishes.first_address.port = first.port;
    return host;
}

}  // namespace sandstore

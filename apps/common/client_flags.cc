#include "apps/common/client_flags.h"

#include <gflags/gflags.h>

#include <cstdio>

#include "actors/fs/limits.h"
#include "apps/common/missing_cluster.h"
#include "apps/common/security_flags.h"
#include "apps/terminal/units.h"
#include "runtime/one_line.h"

DEFINE_string(servers, "",
              "addresses of any cluster nodes, comma separated; empty: the profile's or local node's, or else local "
              "ports 8080 to 8083");
DEFINE_string(timeout, "15s", "timeout for each operation; the default grows while most disks are slow");
DEFINE_bool(read_any_node, false,
            "spread metadata reads over all nodes instead of only the leader; reads remain linearizable");
DEFINE_bool(json, false, "print JSON");

DEFINE_string(trash, "0", "how long removed files are kept in their directory's trash; 0: delete immediately");

namespace sandstore {

namespace {

const FlagRule kServersRule("servers", host_and_port_list());
const FlagRule kTimeoutRule("timeout", duration_between(1'000, 3'600'000'000));
const FlagRule kTrashRule("trash", duration_between(0, kTrashKeptMaxUs));

constexpr const char* kServersOfThisMachine[] = {"127.0.0.1:8080", "127.0.0.1:8081", "127.0.0.1:8082",
                                                 "127.0.0.1:8083"};

}  // namespace

FlagGroup cluster_flags() {
    return with_security({"Cluster", {"servers", "timeout", "read_any_node"}});
}

FlagGroup with_security(FlagGroup group) {
    const std::vector<std::string_view> brought = security_flags();
    group.names.insert(group.names.end(), brought.begin(), brought.end());
    group.names.insert(group.names.end(), {"profile", "settings_file"});
    return group;
}

uint64_t trash_us_from_flags() {
    return parse_duration_us(FLAGS_trash).value_or(0);
}

std::vector<std::string> servers_from_flags() {
    demand_cluster();
    return servers_in(FLAGS_servers);
}

std::vector<std::string> servers_in(const std::string& list) {
    std::vector<std::string> servers = split_servers(list);
    for (std::string& server : servers) {
        if (server.starts_with("http://")) server.erase(0, 7);
        if (server.ends_with('/')) server.pop_back();
    }
    if (servers.empty()) servers.assign(std::begin(kServersOfThisMachine), std::end(kServersOfThisMachine));
    return servers;
}

ClientOptions client_options_from_flags() {
    demand_cluster();
    return options_of_optional_cluster();
}

ClientOptions options_of_optional_cluster() {
    ClientOptions options;
    options.servers = servers_in(FLAGS_servers);
    options.timeout_us = parse_duration_us(FLAGS_timeout).value_or(options.timeout_us);
    options.waits_for_slow_disks = flag_source("timeout") == "default";
    options.read_any_node = FLAGS_read_any_node;
    // Another program may listen on a default port, so that demand_cluster() has let the command pass.
    options.on_silence = [advice = advice_without_cluster()](const std::string& sentence) {
        std::fprintf(stderr, "sandstore: %s\n", one_line(sentence).c_str());
        print_cluster_advice(advice);
    };
    return options;
}

}  // namespace sandstore

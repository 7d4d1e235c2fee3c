#include "apps/common/variable_aliases.h"

#include <algorithm>
#include <array>
#include <cstdio>

#include "actors/cluster/identity.h"
#include "actors/cluster/member_record.h"
#include "apps/common/common_flags.h"
#include "apps/common/files.h"
#include "apps/common/search_variables.h"
#include "runtime/flag_environment.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

struct VariableWithoutFlag {
    std::string_view name;
    std::string_view why;
};

constexpr std::string_view kConsistencyIsPerBucket = "set it for each bucket with `sandstore s3 consistency`";
constexpr std::string_view kNoSuchSetting = "a node has no such setting";

constexpr std::array<VariableWithoutFlag, 9> kVariablesWithoutFlag = {{
    {"NODE_ROLE", "the leader is elected; see --election-priority"},
    {"REPLICATION_STRATEGY", "see --placement"},
    {"DEFAULT_READ_CONSISTENCY", kConsistencyIsPerBucket},
    {"DEFAULT_WRITE_CONSISTENCY", kConsistencyIsPerBucket},
    {"MAX_CONNECTIONS_PER_NODE", "the limit follows from the limit of open files"},
    {"CONNECTION_TIMEOUT_MS", kNoSuchSetting},
    {"REQUEST_TIMEOUT_MS", "each client sets its own --timeout"},
    {"SYNC_INTERVAL_MS", "writes are synced before they are acknowledged"},
    {"HEALTH_CHECK_INTERVAL_SECS", "see --heartbeat-interval"},
}};

std::string host_in_address(const std::string& address) {
    return address.substr(0, address.rfind(':'));
}

std::string port_in_address(const std::string& address) {
    return address.substr(address.rfind(':') + 1);
}

class VariableAliases : private AliasSetter {
 public:
    explicit VariableAliases(const Environment& environment) : AliasSetter(environment), environment_(environment) {}

    std::vector<std::string> apply() {
        apply_storage_path();
        if (command_takes_flag("peers")) {
            apply_members();
            apply_search_member_variables(*this);
            apply_rpc_port();
            apply_other_ports();
            if (command_takes_flag("copies")) set("REPLICATION_FACTOR", "copies", value("REPLICATION_FACTOR"));
        }
        if (command_takes_flag("cluster_id")) apply_node_only();
        return take_warnings();
    }

 private:
    void apply_storage_path() {
        const std::string path = value("STORAGE_PATH");
        const std::string usual = flag_value("data_dir");
        if (is_replaceable("data_dir") && path != usual && exists(str_cat(usual, "/", kIdentityFile))) {
            return ignore("STORAGE_PATH", str_cat(usual, " already contains a node; --data-dir selects another"));
        }
        set("STORAGE_PATH", "data_dir", path);
    }

    void apply_members() {
        const bool is_alone = parse_switch(value("CLUSTER_ENABLED")) == false;
        const std::string_view list = value("CLUSTER_SEEDS").empty() ? "CLUSTER_NODES" : "CLUSTER_SEEDS";
        if (uses_etcd() || !is_replaceable("peers")) {
            const std::string_view why = "the members come from --peers or from etcd";
            if (is_alone) ignore("CLUSTER_ENABLED", why);
            return ignore(list, why);
        }
        if (is_alone) set("CLUSTER_ENABLED", "replicator", "noop");
        if (flag_value("replicator") == "noop") return ignore(list, "this node runs alone (--replicator=noop)");
        if (value(list).empty()) return;
        const std::string peers = peers_of(split_list(value(list)));
        std::string error;
        if (peers.empty()) {
            ignore(list, str_cat("cannot tell which entry is node ", flag_value("node_id"),
                                 "; write the entries as id=host:port, or use --peers"));
        } else if (!parse_peers(peers, &error)) {
            ignore(list, error);
        } else {
            set(list, "peers", peers);
        }
    }

    // The entries are addresses, but --peers needs node IDs too. Tries the names in CLUSTER_NODES, the host names and
    // node-1, node-2, ..., and takes the first naming that includes this node. Returns an empty string if none does.
    std::string peers_of(std::vector<std::string> addresses) const {
        if (value("CLUSTER_SEEDS").find('=') != std::string::npos) return value("CLUSTER_SEEDS");
        const std::string port =
            value("NODE_RPC_PORT").empty() ? port_in_address(flag_value("listen")) : value("NODE_RPC_PORT");
        std::vector<std::string> hosts;
        std::vector<std::string> numbered;
        for (std::string& address : addresses) {
            if (address.find(':') == std::string::npos) str_append(&address, ":", port);
            hosts.push_back(host_in_address(address));
            numbered.push_back(str_cat("node-", hosts.size()));
        }
        for (const std::vector<std::string>& ids : {hosts, split_list(value("CLUSTER_NODES")), numbered}) {
            if (ids.size() != addresses.size() || std::ranges::count(ids, flag_value("node_id")) == 0) continue;
            std::string peers;
            for (size_t i = 0; i < ids.size(); ++i) str_append(&peers, i == 0 ? "" : ",", ids[i], "=", addresses[i]);
            return peers;
        }
        return "";
    }

    // The other nodes connect to the port in the member list, so the alias must not contradict that list.
    void apply_rpc_port() {
        if (!is_replaceable("listen")) return;
        if (uses_etcd()) return ignore("NODE_RPC_PORT", "with etcd, set --listen to the port in this node's record");
        const std::string port = value("NODE_RPC_PORT");
        std::string error;
        for (const pb::Member& member : parse_peers(flag_value("peers"), &error).value_or(std::vector<pb::Member>())) {
            if (member.id() != flag_value("node_id")) continue;
            const std::string listed = port_in_address(member.address());
            if (port.empty() && flag_source("peers") == "environment CLUSTER_SEEDS" && !is_set("listen")) {
                return set("CLUSTER_SEEDS", "listen", str_cat(":", listed));
            }
            if (listed != port) return ignore("NODE_RPC_PORT", str_cat("the member list has ", member.address()));
        }
        set("NODE_RPC_PORT", "listen", str_cat(":", port));
    }

    void apply_other_ports() {
        set_port("NODE_ADMIN_PORT", "http_listen", "");
        set_port("METRICS_PORT", "http_listen", "");
        if (value("METRICS_PORT") != port_in_address(flag_value("http_listen")) &&
            flag_source("http_listen") == "environment NODE_ADMIN_PORT") {
            ignore("METRICS_PORT", "metrics are served on NODE_ADMIN_PORT");
        }
    }

    void set_port(std::string_view variable, std::string_view flag, const std::string& host) {
        if (!is_replaceable(flag)) return;
        for (const std::string_view other : {"listen", "http_listen", "s3_listen"}) {
            if (other != flag && port_in_address(flag_value(other)) == value(variable)) {
                return ignore(variable, str_cat("its port is taken by ", flag_with_source(other)));
            }
        }
        set(variable, flag, str_cat(host, ":", value(variable)));
    }

    void apply_node_only() {
        if (!command_takes_flag("s3_listen")) {
            ignore("NODE_API_PORT", "S3 needs TLS=on; this build has off");
        } else if (flag_value("cluster_key_file").empty() && flag_value("root_access_key").empty()) {
            ignore("NODE_API_PORT", "S3 needs --cluster-key-file, or --root-access-key and --root-secret-key");
        } else {
            set_port("NODE_API_PORT", "s3_listen", host_in_address(flag_value("listen")));
        }
        if (cluster_name_alias(environment_).empty()) ignore("CLUSTER_NAME", "expected letters, digits, '-', '_', '.'");
        if (parse_switch(value("METRICS_ENABLED")) == false) {
            ignore("METRICS_ENABLED", "metrics are always served; --no-open-metrics requires authentication for them");
        }
        // A bare level in RUST_LOG is meant for Rust programs.
        constexpr std::string_view kOwnTarget = "ironbucket=";
        for (const std::string& directive : split_list(value("RUST_LOG"))) {
            if (!directive.starts_with(kOwnTarget)) continue;
            const std::string level = directive.substr(kOwnTarget.size());
            set("RUST_LOG", "log_level", level == "trace" ? "debug" : level);
        }
        apply_search_resource_variables(*this);
        for (const auto& [name, why] : kVariablesWithoutFlag) ignore(name, why);
    }

    const Environment& environment_;
};

}  // namespace

std::vector<std::string> apply_variable_aliases(const Environment& environment) {
    return VariableAliases(environment).apply();
}

void apply_variable_aliases(const CommandSpec& spec) {
    for (const std::string& warning : apply_variable_aliases(process_environment())) {
        const std::string line = str_cat(spec.program, " ", spec.name, ": warning: ", one_line(warning), "\n");
        std::fputs(line.c_str(), stderr);
    }
}

std::string http_address_alias(const Environment& environment) {
    for (const std::string_view variable : {"NODE_ADMIN_PORT", "METRICS_PORT"}) {
        std::string address = str_cat("127.0.0.1:", plain_variable(environment, variable));
        if (host_and_port().accepts(address)) return address;
    }
    return "";
}

std::string cluster_name_alias(const Environment& environment) {
    std::string name = plain_variable(environment, "CLUSTER_NAME");
    return is_cluster_name(name) ? name : "";
}

}  // namespace sandstore

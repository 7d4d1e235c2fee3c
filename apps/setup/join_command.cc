// sandstore join: fetches the cluster's keys with a token, and sets this machine up as a further node.
#include <gflags/gflags.h>
#include <poll.h>

#include <algorithm>
#include <cstdio>

#include "apps/common/files.h"
#include "apps/common/settings_file.h"
#include "apps/operator/cluster_operator.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/join_token.h"
#include "apps/setup/node_installer.h"
#include "apps/setup/own_cluster.h"
#include "apps/setup/setup_commands.h"
#include "net/listener.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/crypto/node_certificate.h"
#include "services/status/status_json.h"

DEFINE_string(token_file, "", "file with the token, which keeps it out of the process list; -: standard input");
DEFINE_bool(refresh_keys, false,
            "on a member that missed `cluster rotate-keys`: fetch the new keys, and restart the service");

namespace sandstore {
namespace {

constexpr int kConnectBackAttempts = 3;
constexpr int kConnectBackWaitMs = 3'000;

// Takes the token out of `words`, which leaves the drives.
JoinToken token_of_command(std::vector<std::string>* words) {
    std::vector<std::string> arguments;
    if (!words->empty() && (FLAGS_token_file.empty() || words->front().starts_with(JoinToken::kPrefix))) {
        arguments.push_back(words->front());
        words->erase(words->begin());
    }
    if (arguments.empty() == FLAGS_token_file.empty())
        throw std::invalid_argument(
            "give either a token or --token-file; `sandstore token create` on a node prints one");
    std::string error;
    const std::optional<std::string> text =
        arguments.empty() ? read_settings_text(FLAGS_token_file, &error) : arguments[0];
    if (!text) throw std::runtime_error(error);
    return JoinToken::parse(*text);
}

// Returns the response of POST /join (join_service.h).
Json::Value request_grant(const JoinToken& token, const std::string& address, const NodeInstaller& installer) {
    const NodeSettings& settings = installer.settings();
    const std::string ca = fetch_unverified_ca(address);
    if (ca_fingerprint(ca) != token.fingerprint)
        throw std::runtime_error(
            str_cat(address, " does not have the CA that the token names, so the token was not sent"));
    Json::Value request;
    request["node_id"] = settings.first_node();
    if (!settings.drives().empty()) {
        request["host"] = settings.get("node_id");
        request["drives"] = Json::UInt64{settings.drives().size()};
    }
    request["address"] = settings.get("advertise");
    const auto call = [&](bool is_probe) {
        request["probe"] = is_probe;
        return call_pinned_node(address, ca, "/join", str_cat(token.id, ":", token.secret), request);
    };
    if (FLAGS_refresh_keys) {
        request["member_of"] = settings.get("cluster_id");
        return call(false);
    }
    // A member that the others cannot reach would count for write quorums, and so stop a cluster of one.
    const std::vector<std::string> listened = installer.node_addresses("listen");
    const std::vector<std::string> advertised = installer.node_addresses("advertise");
    for (size_t i = 0; i < listened.size(); ++i) {
        std::string error;
        const FileDescriptor listener(open_listening_socket(listened[i], &error));
        if (!listener.open()) throw NodeRefusal(error);
        request["address"] = advertised[i];
        bool is_reached = false;
        for (int attempt = 0; attempt < kConnectBackAttempts && !is_reached; ++attempt) {
            call(true);
            pollfd incoming{listener.number(), POLLIN, 0};
            is_reached = ::poll(&incoming, 1, kConnectBackWaitMs) > 0;
        }
        if (is_reached) continue;
        throw NodeRefusal(str_cat("the cluster cannot connect to this machine at ", advertised[i],
                                  "; open that port in the firewall, or set --advertise. Nothing was changed"));
    }
    request["address"] = advertised[0];
    return call(false);
}

bool responds_quickly(const std::string& address) {
    constexpr uint64_t kQuickMs = 500;
    try {
        return !fetch_unverified_ca(address, kQuickMs).empty();
    } catch (const std::runtime_error&) {
        return false;
    }
}

Json::Value grant_from_any_node(const JoinToken& token, const NodeInstaller& installer) {
    std::vector<std::string> addresses = token.addresses;
    if (addresses.size() > 1) std::ranges::rotate(addresses, std::ranges::find_if(addresses, responds_quickly));
    std::string problems;
    for (const std::string& address : addresses) {
        try {
            return request_grant(token, address, installer);
        } catch (const NodeRefusal&) {
            throw;
        } catch (const std::runtime_error& why) {
            str_append(&problems, problems.empty() ? "" : "; ", why.what());
        }
    }
    throw std::runtime_error(problems);
}

std::string own_host_for(const JoinToken& token) {
    for (const std::string& address : token.addresses) {
        std::string ignored;
        std::string host = own_address_towards(parse_address(address, &ignored).value_or(HostPort()));
        if (!host.empty()) return host;
    }
    throw std::runtime_error(
        str_cat("cannot resolve or find a route to ", token.addresses.front(), ", which the token names after its @"));
}

void apply_shared_settings(const Json::Value& shared, NodeSettings* settings) {
    settings->add_http_hosts(shared["http_hosts"].asString());
    for (const char* flag : {"cluster_id", "peers"}) settings->set(flag, shared[flag].asString());
    for (const std::string& flag : shared.getMemberNames()) settings->set_default(flag, shared[flag].asString());
    const std::string keys = settings->get("encryption_key") + settings->get("encryption_key_file") +
                             settings->get("encryption_key_command");
    if (settings->get("encryption") != "on" || !keys.empty()) return;
    throw std::runtime_error(str_cat("the cluster encrypts its disks; set SANDSTORE_ENCRYPTION_KEY_FILE in ",
                                     settings->path(), " and join again"));
}

ClusterSecrets secrets_in(const Json::Value& grant) {
    ClusterSecrets secrets;
    secrets.are_received = true;
    secrets.authority = {grant["ca_certificate"].asString(), grant["ca_key"].asString()};
    secrets.cluster_key = base64_decode(grant["cluster_key"].asString()).value();
    if (grant.isMember("root_access_key"))
        secrets.root = {grant["root_access_key"].asString(), grant["root_secret_key"].asString()};
    return secrets;
}

void set_up_further_node(const JoinToken& token, NodeInstaller* installer) {
    installer->refuse_existing_data();
    installer->choose_names(own_host_for(token));
    installer->check_machine();
    const Json::Value grant = grant_from_any_node(token, *installer);
    apply_shared_settings(grant["settings"], &installer->settings());
    installer->install(secrets_in(grant));
}

// A token does not undo a removal, so a second `join` must not promise a vote. A node that has not recorded its
// members may be a new one with a removed name. The cluster enforces the removal even if it does not respond here.
void refuse_if_removed(const NodeSettings& settings) {
    constexpr uint64_t kRemovalCheckUs = 5'000'000;
    if (!exists(settings.get("members_file"))) return;
    use_keys_of_node(settings);
    ClusterOperator cluster(servers_of_own_cluster(settings), kRemovalCheckUs, [](const std::string&) {});
    if (!cluster.look_with_leader().empty()) return;
    const std::string id = settings.first_node();
    const pb::RaftConfiguration& members = best_informed(cluster.status())->raft().configuration();
    if (!settings.drives().empty() && !nodes_of_host(members, settings.get("node_id")).empty()) return;
    const bool has_removed_name = std::ranges::count(members.removed(), id, &pb::RaftStorage::id) > 0;
    if (!has_removed_name || standing_of(members, id) != Standing::kNone) return;
    throw std::runtime_error(str_cat(id, " was removed from the cluster, and nothing was changed. To add it again, ",
                                     "start it and run `sandstore cluster add ", id, " ", settings.get("advertise"),
                                     "` on a member; to retire it, run `sandstore leave`"));
}

void join_cluster(std::vector<std::string> arguments) {
    const JoinToken token = token_of_command(&arguments);
    NodeInstaller installer;
    const NodeSettings& settings = installer.settings();
    if (FLAGS_refresh_keys) {
        if (!settings.is_complete()) throw std::runtime_error("this machine is not a node yet; omit --refresh-keys");
        return installer.refresh_keys(secrets_in(grant_from_any_node(token, installer)));
    }
    if (!settings.is_complete()) {
        installer.settings().add_drives(arguments);
        set_up_further_node(token, &installer);
    } else if (ca_fingerprint(pem_in(settings.get("tls_ca"))) != token.fingerprint) {
        throw std::runtime_error(
            str_cat("this machine is a node of another cluster, ", settings.get("cluster_id"),
                    ", or has missed a key rotation, which --refresh-keys makes up for. Nothing was changed. To give "
                    "that cluster up, stop the node and move away the contents of ",
                    installer.path_of(""), " and ", settings.get("data_dir")));
    } else {
        refuse_if_removed(settings);
    }
    installer.start(settings.is_complete() && installer.add_drives(arguments));
    std::printf(
        "\nVotes and replicas follow automatically once there are three nodes; until then, only the first\n"
        "node stores data. This waits for them:\n    %s\n",
        installer.command("health --fault-tolerant --wait=10m").c_str());
}

}  // namespace

int join_command(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "join",
        .summary = "Add this machine to a cluster that `sandstore init` has created.",
        .usage = "sandstore join [TOKEN] [DRIVE...] [flags]",
        .groups = {{"Setup", {"token_file", "refresh_keys", "settings_file", "start=start_service"}},
                   {"Node", NodeSettings::flags()},
                   {"Drives", {"metadata_drives"}}},
        .positionals_max = SIZE_MAX,
        .positionals_name = "TOKEN",
        .notes =
            "`sandstore token create` on a node prints a token. With drives, as in /data{1...4}, the machine runs a\n"
            "node for each. Running this command again changes nothing, except that it adds drives that are new.",
        .command_line_only = {"start", "refresh_keys"},
    };
    return run_setup_command(spec, argc, argv, join_cluster);
}

}  // namespace sandstore

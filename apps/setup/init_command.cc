// sandstore init: makes this machine the first node of a cluster with TLS and authentication.
#include <gflags/gflags.h>

#include <cstdio>
#include <ctime>

#include <filesystem>
#include "actors/cluster/member_record.h"
#include "apps/common/files.h"
#include "apps/common/key_flags.h"
#include "apps/common/settings_file.h"
#include "apps/minio/minio_variables.h"
#include "apps/minio/server_directory.h"
#include "apps/node/offline_directory.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/lost_cluster.h"
#include "apps/setup/node_installer.h"
#include "apps/setup/setup_commands.h"
#include "runtime/disk/thread_disk.h"
#include "runtime/members.h"
#include "runtime/text.h"
#include "services/crypto/crypto.h"
#include "services/crypto/node_certificate.h"

DEFINE_string(init_cluster_id, "", "name of the new cluster; empty: a random one");
DEFINE_bool(adopt, false,
            "keep the data of the stopped single node or `sandstore server` in --data-dir; its clients then need TLS");

namespace sandstore {
namespace {

constexpr uint32_t kClusterCaDays = 31 * 365;  // Every client has a copy, so it cannot be renewed automatically.
constexpr size_t kRootSecretBytesMin = 16;

const FlagRule kInitClusterIdRule("init_cluster_id", {"letters, digits, '-', '_', '.'", is_cluster_name});

std::string cluster_key_bytes(const std::string& path) {
    cluster_key_in(path);  // It throws if the key cannot be used.
    std::string ignored;
    return read_input_bytes(path, kKeyInputBytesMax, &ignored).value();
}

// Its users' secrets are encrypted with its cluster key, and root's key is only in its variables.
void adopt_server(const ServerDirectory& server, NodeSettings* settings, ClusterSecrets* secrets) {
    const MinioVariables minio(process_environment());
    const auto own_key = minio.node.find("SANDSTORE_CLUSTER_KEY_FILE");
    secrets->cluster_key = cluster_key_bytes(own_key == minio.node.end() ? server.cluster_key_path : own_key->second);
    if (!minio.has_default_credentials) secrets->root = root_key_in(minio.node);
    if (secrets->root ? secrets->root->secret.size() < kRootSecretBytesMin : exists(server.credentials_mark_path)) {
        throw std::runtime_error(
            str_cat("set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD as for `sandstore server`; in a cluster, the password "
                    "needs at least ",
                    kRootSecretBytesMin, " characters. Nothing was changed"));
    }
    settings->set("data_dir", server.node_path);
    for (const char* flag : {"s3_region", "s3_domain", "http_hosts", "open_metrics", "chunk_dirs", "encryption_key",
                             "encryption_key_file", "encryption_key_command"}) {
        const auto found = minio.node.find(variable_of_flag(flag));
        if (found != minio.node.end()) settings->set_default(flag, found->second);
    }
}

// Other members would lose contact with a node that suddenly requires TLS.
pb::Identity identity_of_single_node(const NodeSettings& settings) {
    const std::string path = settings.get("data_dir");
    for (const char* flag : {"encryption_key", "encryption_key_file", "encryption_key_command"}) {
        if (exists(path + "/keys.json")) gflags::SetCommandLineOption(flag, settings.get(flag).c_str());
    }
    OfflineDirectory directory;
    OfflineLog log;
    throw_if_problem(directory.open(path));
    throw_if_problem(directory.read_log(&log));
    unlock_directory(path);
    const size_t members = members_of(log.configuration).size();
    if (members == 1) return directory.identity();
    throw std::runtime_error(str_cat("the log in ", path, " has ", members,
                                     " members, and only a single node can be adopted; see docs/operations/tls.md"));
}

void adopt_node(NodeInstaller* installer, const ClusterSecrets& secrets) {
    NodeSettings& settings = installer->settings();
    const std::string directory = settings.get("data_dir");
    const pb::Identity identity = identity_of_single_node(settings);
    if (secrets.cluster_key.empty() && exists(directory + "/identities-required") &&
        !exists(installer->cluster_key_path()))
        throw std::runtime_error(
            str_cat("this node's users need its cluster key; copy that to ", installer->cluster_key_path()));
    for (const auto& [flag, value] :
         {std::pair("node_id", identity.node_id()), {"cluster_id", identity.cluster_id()}}) {
        settings.set_default(flag, value);
        if (settings.get(flag) != value)
            throw std::runtime_error(
                str_cat("an adopted node keeps its name: ", flag_with_source(flag), " must be ", value));
    }
}

// Keys that are already there are the administrator's, or those of an interrupted run.
void complete_secrets(NodeInstaller* installer, ClusterSecrets* secrets) {
    if (secrets->cluster_key.empty()) {
        const std::string path = installer->cluster_key_path();
        secrets->cluster_key = exists(path) ? cluster_key_bytes(path) : to_hex(random_bytes(kKeyBytes)) + "\n";
    }
    std::string error;
    const std::string prefix = installer->path_of("ca");
    if (const std::string pending = installer->path_of(NodeInstaller::kPendingInit);
        exists(pending) && exists(prefix + ".key") && !exists(prefix + ".crt"))
        std::filesystem::rename(pending, prefix + ".crt");
    const int64_t now_s = std::time(nullptr);
    const std::string name = "Sandstore " + installer->settings().get("cluster_id").substr(0, 50);
    const std::optional<Certificate> authority =
        exists(prefix + ".crt") || exists(prefix + ".key")
            ? read_certificate(prefix, &error)
            : make_authority(name, {now_s - kClusterCaBackdatedS, kClusterCaDays}, &error, true);
    if (!authority || !signing_certificate(*authority, now_s, &error))
        throw std::runtime_error(
            str_cat("cannot use the CA in ", prefix, ".crt and ca.key: ", error, "; provide both files or neither"));
    secrets->authority = *authority;
}

void set_up_first_node(const std::vector<std::string>& drives, NodeInstaller* installer) {
    NodeSettings& settings = installer->settings();
    settings.add_drives(drives);
    if (FLAGS_adopt && !settings.drives().empty())
        throw std::invalid_argument("--adopt takes --data-dir, not drives; add them with a second `sandstore init`");
    if (const std::string members = installer->path_of("node/members"); exists(members)) {
        throw std::runtime_error(str_cat("this machine was a node of a cluster, according to ", members, ". Restore ",
                                         settings.path(), ", or for a new cluster first run `",
                                         installer->command("leave"), "`"));
    }
    if (exists(installer->path_of(NodeInstaller::kPendingJoin))) {
        throw std::runtime_error(str_cat("an interrupted `sandstore join` has left another cluster's keys in ",
                                         installer->path_of(""), "; run it again, or move them away"));
    }
    ClusterSecrets secrets;
    std::optional<ServerDirectory> server;
    if (FLAGS_adopt && exists(settings.get("data_dir") + "/.sandstore"))
        adopt_server(server.emplace(settings.get("data_dir")), &settings, &secrets);
    FLAGS_adopt ? adopt_node(installer, secrets) : installer->refuse_existing_data();
    const std::vector<std::string> addresses = machine_addresses();
    installer->choose_names(addresses.empty() ? "" : addresses.front());
    installer->check_machine();
    settings.set_default("cluster_id", "sandstore-" + to_hex(random_bytes(3)));
    settings.set("peers", str_cat(settings.first_node(), "=", settings.get("advertise")));
    complete_secrets(installer, &secrets);
    installer->install(secrets);
    if (server && !exists(server->adoption_mark_path))
        throw_if_problem(write_secret_file(server->adoption_mark_path, settings.path() + "\n"));
    if (server && !secrets.root) std::puts("The default credentials minioadmin:minioadmin are no longer accepted.");
}

void init_cluster(const std::vector<std::string>& drives) {
    NodeInstaller installer;
    const NodeSettings& settings = installer.settings();
    if (!settings.is_complete()) set_up_first_node(drives, &installer);
    const bool has_changed =
        settings.is_complete() && (installer.add_drives(drives) || recreate_lost_cluster(&installer));
    // A repeated run, as by a configuration tool, must not leave a further token each time.
    const bool creates_token = installer.start(has_changed) && !settings.is_complete();
    const std::optional<std::string> token = creates_token ? installer.run_on_node({"token", "create"}) : std::nullopt;
    const char* const own_drives = settings.drives().empty() ? "" : " DRIVE...";
    std::string text =
        token
            ? "\nTo add nodes within an hour, run this on each other host. The token is secret.\n    sandstore join " +
                  token->substr(0, token->find('\n')) + own_drives + "\n"
            : str_cat("\nTo add nodes, create a token here, and run `sandstore join TOKEN", own_drives,
                      "` on each other host:\n    ", installer.command("token create"), "\n");
    const std::string advertise = settings.get("advertise"), http = settings.get("http_listen");
    const std::string console =
        advertise.substr(0, advertise.rfind(':') + 1) + (http.empty() ? "9400" : http.substr(http.rfind(':') + 1));
    str_append(&text, "\nTo create an administrator:\n    ", installer.command("user add ops --role=admin"), "\n    ",
               installer.command("key add ops"), "\n\nWith that key, open https://", console,
               "/, or run on any machine:\n    sandstore login ", console,
               " --fingerprint=", to_hex(ca_fingerprint(pem_in(settings.get("tls_ca")))), "\n");
    std::fputs(text.c_str(), stdout);
}

}  // namespace

int init_command(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "init",
        .summary = "Create a cluster with TLS, authentication and all interfaces, with this machine as its first node.",
        .usage = "sandstore init [DRIVE...] [flags]",
        .groups = {{"Node", NodeSettings::flags()},
                   {"Drives", {"metadata_drives"}},
                   {"Setup", {"cluster_id=init_cluster_id", "settings_file", "start=start_service", "adopt"}}},
        .positionals_max = SIZE_MAX,
        .positionals_name = "DRIVE",
        .notes =
            "Writes keys and sandstore.env to /etc/sandstore, and keeps your own settings in that file.\n"
            "With drives, as in /data{1...4}, the machine runs a node for each. On any host that is already set up,\n"
            "it adds those that are new. Otherwise running it again changes nothing.",
        .command_line_only = {"start", "adopt"},
    };
    return run_setup_command(spec, argc, argv, init_cluster);
}

}  // namespace sandstore

#include "apps/setup/lost_cluster.h"

#include <gflags/gflags.h>

#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "actors/cluster/identity.h"
#include "apps/common/files.h"
#include "apps/node/offline_directory.h"
#include "apps/operator/node_calls.h"
#include "apps/setup/own_cluster.h"
#include "apps/setup/setup_commands.h"
#include "runtime/disk/thread_disk.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kLostClusterAskUs = 5'000'000;

// A node that is still reading its log already reports the cluster incarnation of its identity file.
bool reports_no_data(const Message& reply) {
    if (reply->cluster_status().nodes_size() != 1) return false;
    const pb::NodeStatus& node = reply->cluster_status().nodes(0);
    return node.founding().storage() != 0 && node.founding().founding().empty() && node.raft().last_index() == 0;
}

// Each server needs calls of its own: with several, NodeCalls uses only the one that connects first.
Message local_status_of(const std::string& server) {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    return NodeCalls({server}).ask(message_of(std::move(request)), kLostClusterAskUs);
}

// Whether the directory is as a node leaves it while it waits for a cluster to join. The node may be running.
bool has_never_joined(const NodeSettings& settings) {
    const std::string path = settings.get("data_dir");
    if (!exists(str_cat(path, "/", kIdentityFile))) return true;
    for (const char* flag : {"encryption_key", "encryption_key_file", "encryption_key_command"}) {
        if (exists(path + "/keys.json")) gflags::SetCommandLineOption(flag, settings.get(flag).c_str());
    }
    OfflineDirectory directory;
    return directory.open_unlocked(path).empty() && directory.identity().joined() && !directory.identity().begun() &&
           directory.identity().founding().empty();
}

void set_aside_content(const std::filesystem::path& directory) {
    if (!exists(directory)) return;
    if (const std::optional<std::string> problem = lock_directory(directory))
        throw std::runtime_error(
            str_cat("every member has lost its data. Stop this node, and run this command again (", *problem, ")"));
    std::vector<std::filesystem::path> entries;
    for (const auto& entry : std::filesystem::directory_iterator(directory)) {
        if (entry.path().filename() != "lost+found") entries.push_back(entry.path());
    }
    const std::filesystem::path aside = directory / str_cat("before-init-", std::time(nullptr));
    std::filesystem::create_directory(aside);
    for (const std::filesystem::path& entry : entries) std::filesystem::rename(entry, aside / entry.filename());
    unlock_directory(directory);
}

}  // namespace

bool recreate_lost_cluster(NodeInstaller* installer) {
    NodeSettings& settings = installer->settings();
    if (!settings.drives().empty()) return false;
    std::vector<std::string> others = servers_of_own_cluster(settings);
    others.pop_back();
    if (!exists(settings.get("members_file")) || others.empty() || !has_never_joined(settings)) return false;
    use_keys_of_node(settings);
    std::string silent;
    for (const std::string& server : others) {
        const Message reply = local_status_of(server);
        if (reply->cluster_status().nodes().empty()) {
            str_append(&silent, silent.empty() ? "" : ", ", server);
        } else if (!reports_no_data(reply)) {
            return false;
        }
    }
    if (!silent.empty()) {
        std::printf(
            "This node has no data, and waits for its cluster. No response from %s.\nIf every member has lost its "
            "data, start all their nodes and run this command again.\nIf their hosts are lost too, run `%s`, empty "
            "%s, and run it again.\n",
            silent.c_str(), installer->command("leave --force").c_str(), settings.get("data_dir").c_str());
        return false;
    }
    installer->control_service({"stop"});
    set_aside_content(settings.get("data_dir"));
    settings.set("peers", str_cat(settings.get("node_id"), "=", settings.get("advertise")));
    installer->write_settings();
    std::filesystem::remove(settings.get("members_file"));  // Last: until then the node would not create a cluster.
    std::puts(
        "Every member has lost its data, so this node creates a new, empty cluster with the same keys.\n"
        "The other nodes join it automatically. Then restore a backup.");
    return true;
}

}  // namespace sandstore

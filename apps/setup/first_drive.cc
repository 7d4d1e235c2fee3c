#include "apps/setup/first_drive.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <stdexcept>
#include <system_error>

#include "actors/cluster/identity.h"
#include "apps/common/files.h"
#include "apps/common/settings_file.h"
#include "apps/minio/drive_label.h"
#include "apps/minio/server_directory.h"
#include "apps/operator/cluster_operator.h"
#include "apps/setup/own_cluster.h"
#include "runtime/features/membership.h"
#include "runtime/hex.h"
#include "runtime/json/strict_json.h"
#include "runtime/members.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "services/crypto/crypto.h"
#include "services/status/maintenance.h"
#include "services/status/status_json.h"

namespace sandstore {
namespace {

constexpr uint64_t kFirstDriveContactUs = 30'000'000;

std::string why_node_cannot_become_drive(const NodeSettings& settings) {
    for (const char* flag : {"chunk_dirs", "metadata_drive", "pool", "join"}) {
        if (!settings.get(flag).empty()) return str_cat(settings.path(), " sets ", variable_of_flag(flag));
    }
    if (!exists(str_cat(settings.get("data_dir"), "/", kIdentityFile)) || !exists(settings.get("members_file")))
        return str_cat("it has not run in ", settings.get("data_dir"), " yet; start it first");
    use_keys_of_node(settings);
    ClusterOperator cluster(servers_of_own_cluster(settings), kFirstDriveContactUs, [](const std::string&) {});
    if (const std::string problem = cluster.look_with_leader(); !problem.empty())
        return str_cat(problem, "; the cluster has to be running");
    const pb::RaftConfiguration& members = best_informed(cluster.status())->raft().configuration();
    const std::string id = settings.get("node_id");
    if (!members_of(members).contains(id)) return "it is not a member of the cluster";
    // Without host labels, all replicas of a chunk could be placed on this machine.
    if (members.feature_level() < feature::kHostLabels)
        return "the cluster needs a newer feature level; first run `sandstore cluster raise-features`";
    for (const std::string& member : members_of(members)) {
        if (member.starts_with(id + "-") && member.find_first_not_of("0123456789", id.size() + 1) == std::string::npos)
            return str_cat("the new drives' nodes would be named like the member ", member);
    }
    return "";
}

}  // namespace

void check_node_can_become_drive(const NodeSettings& settings) {
    if (const std::string why = why_node_cannot_become_drive(settings); !why.empty())
        throw std::runtime_error(
            str_cat("cannot add drives to ", settings.get("node_id"), ": ", why, ". Nothing was changed"));
}

std::string label_node_as_drive(const NodeSettings& settings, const std::string& drive) {
    std::string own_path = drive + "/.sandstore";
    // The service can write there, and this command may run as root.
    if (std::filesystem::is_symlink(own_path)) throw std::runtime_error(str_cat(own_path, " is a symbolic link"));
    const std::string id = settings.get("node_id");
    const DriveLabel label{.record = {.server = to_hex(random_bytes(8)),
                                      .highest = 1,
                                      .host = id,
                                      .cluster = settings.get("cluster_id"),
                                      .prefix = id + "-",
                                      .first_node = id,
                                      .is_shared = true},
                           .number = 1};
    int error = create_private_directory(own_path).value();
    if (error == 0) error = write_file_durably(own_path + "/drive.json", json_line(label.to_json()) + "\n");
    if (error == 0) error = sync_directory_of(own_path);
    if (error != 0) throw std::system_error(error, std::generic_category(), "cannot write a label to " + own_path);
    // From now on it is the label that keeps `sandstore server` out.
    std::filesystem::remove(ServerDirectory(drive).adoption_mark_path);
    return own_path;
}

}  // namespace sandstore

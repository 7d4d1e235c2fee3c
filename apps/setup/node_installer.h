// What `init` and `join` share: the checks, the key files, the settings file and the service.
//
// install() replaces no key file, and writes the settings file last, so an interrupted command can be run again.
// Functions throw std::runtime_error.
#pragma once

#include <optional>
#include <string>

#include "apps/setup/node_settings.h"
#include "apps/setup/this_machine.h"
#include "net/tls/access_key.h"
#include "runtime/disk/disk_files.h"
#include "services/crypto/certificates.h"

namespace sandstore {

struct ClusterSecrets {
    Certificate authority;
    std::string cluster_key;  // The bytes of its file.
    std::optional<AccessKey> root;
    bool are_received = false;  // From a cluster that exists.
};

class NodeInstaller {
 public:
    // While install() is unfinished, one of these files holds the CA's certificate.
    static constexpr std::string_view kPendingInit = "init.pending";
    static constexpr std::string_view kPendingJoin = "join.pending";

    // After parse_flags(). Creates the directory of the settings file, and locks it against a second such command.
    NodeInstaller();

    NodeSettings& settings() { return settings_; }
    const NodeSettings& settings() const { return settings_; }
    std::string path_of(std::string_view name) const;  // In that directory.
    std::string cluster_key_path() const;
    // The value of `flag`, "listen" or "advertise", for each node of this machine.
    std::vector<std::string> node_addresses(std::string_view flag) const;

    // Fills in the node's ID and addresses. `own_host` is the default for the host of --advertise.
    void choose_names(const std::string& own_host);
    void refuse_existing_data() const;
    void check_machine() const;  // The ports are free, and the service could use the directories and key files.
    void install(const ClusterSecrets& secrets);
    void write_settings() const;
    // On a host that is set up: makes those of the directories drives that are not yet, and restarts the service for
    // them. Returns whether there were any.
    bool add_drives(const std::vector<std::string>& arguments);
    // Replaces the keys of a member that has missed a key rotation, and restarts the service.
    void refresh_keys(const ClusterSecrets& secrets);

    // Starts the service and waits until the node is ready, or else prints how to start it. Returns whether it runs.
    bool start(bool has_changed = false);
    // Runs `systemctl WORDS sandstore.service`. Returns false if systemd does not run this node.
    bool control_service(std::vector<std::string> words) const;
    std::string command(std::string_view words) const;  // For the user to type on this machine.
    // Runs this program with the node's settings, and returns its output.
    std::optional<std::string> run_on_node(std::vector<std::string> words) const;

 private:
    std::vector<std::string> data_directories() const;
    std::vector<std::string> further_log_directories() const;  // Outside the directories that the service has anyway.
    void check_new_drive(const std::string& directory) const;
    void prepare_new_drive(const std::string& directory) const;
    void allow_directories() const;
    void give_to_service(const std::string& path) const;
    void make_directory(const std::string& path) const;
    void write_certificate_of_node(const Certificate& authority);
    bool make_keys_replaceable() const;
    bool replace_lost_certificate();
    std::string start_command() const;

    const FileDescriptor lock_;
    NodeSettings settings_;
    const bool is_default_;                    // sandstore.service and the commands read this settings file.
    const std::optional<SystemUser> service_;  // The user that will run the node, unless that is the caller.
    const bool has_systemd_;
};

}  // namespace sandstore

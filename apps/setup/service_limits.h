// The limits under which the node runs as a service (scripts/packaging/sandstore.service), and the systemd drop-ins
// that lift them. `init` and `join` run as root, which has none of these limits.
//
// Functions throw std::runtime_error.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "apps/setup/this_machine.h"

namespace sandstore {

inline constexpr const char* kServiceName = "sandstore.service";

// Returns a property of the unit, with the administrator's drop-ins applied. Empty: the machine has no running systemd.
std::string service_property(std::string_view name);

// Predicts which paths the node will be able to use. Each check throws with the remedy.
class ServiceAccess {
 public:
    ServiceAccess(SystemUser user, bool has_systemd);

    // The path is absolute, the unit does not hide it, and the user may pass through its parent directories.
    void check_reachable(const std::string& path) const;
    // The same, and if the path exists, the user may read that file or create files in that directory.
    void check_readable(const std::string& file) const;
    void check_writable(const std::string& directory) const;

 private:
    bool permits(const std::string& path, int mode) const;  // access(2) as the user.

    SystemUser user_;
    std::vector<gid_t> groups_;
    std::vector<std::string> hidden_directories_;
};

// Throws if the settings file has a line that systemd reads differently from parse_settings(), because rewriting the
// file would then change that value.
void check_environment_file_syntax(const std::string& path, const std::string& text);

bool is_within_directory(const std::string& path, const std::string& directory);

// Lets the service write to `directories`, and makes it wait for the file system of `data_directory`. That is
// empty on a host with a node for each drive, which must start without a drive that has failed.
void allow_service_directories(const std::vector<std::string>& directories, const std::string& data_directory);

// Lets the service listen on ports below 1024. Returns false if its drop-in was already there.
bool allow_service_privileged_ports();

}  // namespace sandstore

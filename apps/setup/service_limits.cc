#include "apps/setup/service_limits.h"

#include <grp.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <memory>
#include <sstream>
#include <stdexcept>

#include "apps/common/files.h"
#include "apps/setup/node_upkeep.h"
#include "apps/setup/setup_commands.h"
#include "runtime/input_text.h"
#include "runtime/text.h"
#include "services/crypto/certificates.h"

namespace sandstore {
namespace {

// Reads /etc/group, like find_system_user(). `of_unit` has further groups' names or numbers, separated by blanks.
std::vector<gid_t> groups_of_service(gid_t primary, const std::string& of_unit) {
    std::vector<gid_t> groups = {primary};
    const auto is_named = [&](const auto& name) {
        return str_cat(" ", of_unit, " ").find(str_cat(" ", name, " ")) != std::string::npos;
    };
    const std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen("/etc/group", "re"), std::fclose);
    while (const group* entry = file ? fgetgrent(file.get()) : nullptr) {
        bool is_member = is_named(std::string_view(entry->gr_name)) || is_named(entry->gr_gid);
        for (char* const* member = entry->gr_mem; *member != nullptr; ++member)
            is_member = is_member || std::string_view(*member) == "sandstore";
        if (is_member) groups.push_back(entry->gr_gid);
    }
    return groups;
}

// In a unit file, % starts a specifier, also between quotes (systemd.unit(5)).
std::string quoted_for_unit(std::string_view word) {
    std::string text = "\"";
    for (const char letter : word) {
        if (letter == '%') text += '%';
        if (letter == '"' || letter == '\\') text += '\\';
        text += letter;
    }
    return text + "\"";
}

std::string drop_in_path(std::string_view name) {
    return str_cat("/etc/systemd/system/", kServiceName, ".d/", name);
}

void write_drop_in(const std::filesystem::path& path, const std::string& text) {
    std::filesystem::create_directories(path.parent_path());
    throw_if_problem(replace_file(path, text, 0644));
}

}  // namespace

std::string service_property(std::string_view name) {
    std::string value;
    if (!exists("/run/systemd/system") ||
        !run_program({"systemctl", "show", str_cat("--property=", name), "--value", kServiceName}, &value))
        return "";
    return value.substr(0, value.find('\n'));
}

ServiceAccess::ServiceAccess(SystemUser user, bool has_systemd)
    : user_(user), groups_(groups_of_service(user.gid, has_systemd ? service_property("SupplementaryGroups") : "")) {
    if (!has_systemd) return;
    if (const std::string homes = service_property("ProtectHome"); homes != "no" && homes != "read-only")
        hidden_directories_ = {"/home", "/root", "/run/user"};
    if (service_property("PrivateTmp") != "no")
        hidden_directories_.insert(hidden_directories_.end(), {"/tmp", "/var/tmp"});
}

// A child asks the kernel, because the modes alone do not cover access control lists.
bool ServiceAccess::permits(const std::string& path, int mode) const {
    const pid_t child = ::fork();
    if (child == 0) {
        if (::setgroups(groups_.size(), groups_.data()) != 0 || ::setgid(user_.gid) != 0 || ::setuid(user_.uid) != 0)
            ::_exit(2);
        ::_exit(::access(path.c_str(), mode) == 0 ? 0 : 1);
    }
    int status = 0;
    if (child < 0 || ::waitpid(child, &status, 0) != child || !WIFEXITED(status) || WEXITSTATUS(status) > 1)
        throw std::runtime_error(str_cat("cannot switch to the user sandstore to check its permissions for ", path));
    return WEXITSTATUS(status) == 0;
}

void ServiceAccess::check_reachable(const std::string& path) const {
    if (!path.starts_with('/'))
        throw std::runtime_error(str_cat("the service runs in another directory, so ", path, " must be absolute"));
    const std::string resolved = std::filesystem::weakly_canonical(path);
    for (const std::string& hidden : hidden_directories_) {
        if (!is_within_directory(path, hidden) && !is_within_directory(resolved, hidden)) continue;
        throw std::runtime_error(str_cat(kServiceName, " cannot see ", hidden, ", which holds ", path,
                                         "; keep data in a place such as /srv, and keys in /etc/sandstore"));
    }
    std::filesystem::path existing = path;
    while (!std::filesystem::exists(existing)) existing = existing.parent_path();
    if (permits(existing, existing == path ? F_OK : X_OK)) return;
    throw std::runtime_error(str_cat("the user sandstore cannot reach ", path,
                                     ": permission denied; give it execute permission on each directory above"));
}

void ServiceAccess::check_readable(const std::string& file) const {
    check_reachable(file);
    if (!exists(file) || permits(file, R_OK)) return;
    throw std::runtime_error(str_cat("the user sandstore cannot read ", file,
                                     ": permission denied; first run `chown sandstore: ", file, "`"));
}

void ServiceAccess::check_writable(const std::string& directory) const {
    check_reachable(directory);
    if (!exists(directory) || permits(directory, W_OK | X_OK)) return;
    throw std::runtime_error(str_cat("the user sandstore cannot write to ", directory,
                                     "; choose a new directory, or one that this user owns"));
}

void check_environment_file_syntax(const std::string& path, const std::string& text) {
    std::istringstream lines(text);
    for (std::string whole; std::getline(lines, whole);) {
        const std::string_view line = trim_blanks(whole);
        const size_t equals = line.find('=');
        if (equals == std::string_view::npos || line.starts_with('#') || line.starts_with(';')) continue;
        const std::string_view value = trim_blanks(line.substr(equals + 1));
        const bool is_quoted = value.starts_with('"') || value.starts_with('\'');
        if (is_quoted ? value.size() > 1 && value.back() == value.front() : value.find('\\') == std::string_view::npos)
            continue;
        throw std::runtime_error(str_cat(path, " sets ", line.substr(0, equals),
                                         " with a backslash or an unclosed quote, and nothing was changed; write the "
                                         "whole value on one line, between single quotes"));
    }
}

bool is_within_directory(const std::string& path, const std::string& directory) {
    const auto with_slash = [](const std::filesystem::path& name) { return (name / "").lexically_normal().string(); };
    return with_slash(path).starts_with(with_slash(directory));
}

void allow_service_directories(const std::vector<std::string>& directories, const std::string& data_directory) {
    std::string paths;
    for (const std::string& directory : directories) {
        if (directory != "/var/lib/sandstore")
            str_append(&paths, "ReadWritePaths=", quoted_for_unit("-" + directory), "\n");
    }
    if (paths.empty()) return;
    // The supervisor of several drives stops its nodes itself, after their requests have ended.
    const std::string head =
        data_directory.empty()
            ? "[Service]\nKillMode=mixed\n"
            : str_cat("[Unit]\nRequiresMountsFor=", quoted_for_unit(data_directory), "\n\n[Service]\n");
    write_drop_in(drop_in_path("sandstore-data.conf"), head + paths);
}

bool allow_service_privileged_ports() {
    const std::string path = drop_in_path("sandstore-ports.conf");
    if (exists(path)) return false;
    // An ambient capability must also be in the bounding set, which the unit empties.
    write_drop_in(path,
                  "[Service]\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE\nAmbientCapabilities=CAP_NET_BIND_SERVICE\n");
    return true;
}

}  // namespace sandstore

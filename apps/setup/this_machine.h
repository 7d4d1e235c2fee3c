// What `init` and `join` need from the machine that they run on.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/address.h"

namespace sandstore {

std::string machine_name();

// The addresses of the interfaces that are up, without loopback and link-local ones. Those of the default route come
// first, and IPv4 before IPv6.
std::vector<std::string> machine_addresses();

// Returns the IP address from which this machine reaches `server`, without sending anything. Empty: there is none.
std::string own_address_towards(const HostPort& server);

// Returns the target of a symbolic link, or else `path`. It follows one link only, because the service's user may
// control the next.
std::string behind_link(const std::string& path);

struct SystemUser {
    uid_t uid = 0;
    gid_t gid = 0;
};
// Reads /etc/passwd, since the static program cannot load NSS plugins.
std::optional<SystemUser> find_system_user(std::string_view name);

// Runs a program without the caller's variables, and returns whether it exits with 0. Its standard output goes to
// `*output`, and its standard error to the caller's.
bool run_program(std::vector<std::string> arguments, std::string* output);

}  // namespace sandstore

#include "apps/setup/this_machine.h"

#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <pwd.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <limits>
#include <memory>
#include <tuple>

#include "apps/operator/http_request.h"
#include "runtime/disk/disk_files.h"

namespace sandstore {
namespace {

std::string interface_of_default_route() {
    std::ifstream routes("/proc/net/route");
    for (std::string name, destination; routes >> name >> destination;) {
        if (destination == "00000000") return name;
        routes.ignore(std::numeric_limits<std::streamsize>::max(), '\n');
    }
    return "";
}

std::string numeric_host(const sockaddr* address) {
    if (address == nullptr || (address->sa_family != AF_INET && address->sa_family != AF_INET6)) return "";
    std::array<char, NI_MAXHOST> text = {};
    const socklen_t length = address->sa_family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    getnameinfo(address, length, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
    return text.data();
}

}  // namespace

std::string machine_name() {
    std::array<char, 256> name = {};
    gethostname(name.data(), name.size() - 1);
    return name.data();
}

std::vector<std::string> machine_addresses() {
    ifaddrs* list = nullptr;
    if (getifaddrs(&list) != 0) return {};
    const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owned(list, freeifaddrs);
    const std::string preferred = interface_of_default_route();
    std::vector<std::tuple<bool, bool, size_t, std::string>> ranked;
    for (; list != nullptr; list = list->ifa_next) {
        const std::string host = numeric_host(list->ifa_addr);
        const bool is_link_local = host.starts_with("fe80:") || host.starts_with("169.254.");
        if (host.empty() || is_link_local || (list->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP) continue;
        ranked.emplace_back(list->ifa_name != preferred, host.find(':') != std::string::npos, ranked.size(), host);
    }
    std::ranges::sort(ranked);
    std::vector<std::string> hosts;
    hosts.reserve(ranked.size());
    for (const auto& entry : ranked) hosts.push_back(std::get<std::string>(entry));
    return hosts;
}

std::string own_address_towards(const HostPort& server) {
    HttpUrl url;
    url.server = server;
    std::string ignored;
    for (const HostPort& resolved : url.resolve(&ignored)) {
        SocketAddress address = numeric_address(resolved).value_or(SocketAddress());
        const FileDescriptor probe(::socket(address.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
        if (probe.number() >= 0 && ::connect(probe.number(), address.get(), address.length) == 0 &&
            ::getsockname(probe.number(), reinterpret_cast<sockaddr*>(&address.storage), &address.length) == 0) {
            return numeric_host(address.get());
        }
    }
    return "";
}

std::string behind_link(const std::string& path) {
    std::error_code error;
    const std::filesystem::path target = std::filesystem::read_symlink(path, error);
    return error ? path : (std::filesystem::path(path).parent_path() / target).string();
}

std::optional<SystemUser> find_system_user(std::string_view name) {
    const std::unique_ptr<FILE, int (*)(FILE*)> users(std::fopen("/etc/passwd", "re"), std::fclose);
    while (const passwd* entry = users ? fgetpwent(users.get()) : nullptr) {
        if (entry->pw_name == name) return SystemUser{entry->pw_uid, entry->pw_gid};
    }
    return std::nullopt;
}

bool run_program(std::vector<std::string> arguments, std::string* output) {
    std::vector<char*> argv(arguments.size() + 1);
    for (size_t i = 0; i < arguments.size(); ++i) argv[i] = arguments[i].data();
    std::array<char*, 1> no_variables = {};
    std::array<int, 2> ends = {};
    if (pipe2(ends.data(), O_CLOEXEC) != 0) return false;
    const FileDescriptor reader(ends[0]);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    pid_t child = 0;
    const int error =
        posix_spawnp(&child, arguments.at(0).c_str(), &actions, nullptr, argv.data(), no_variables.data());
    posix_spawn_file_actions_destroy(&actions);
    ::close(ends[1]);
    output->clear();
    std::array<char, 4096> buffer = {};
    for (ssize_t count = 0; (count = ::read(reader.number(), buffer.data(), buffer.size())) > 0;)
        output->append(buffer.data(), static_cast<size_t>(count));
    int status = 0;
    return error == 0 && waitpid(child, &status, 0) == child && status == 0;
}

}  // namespace sandstore

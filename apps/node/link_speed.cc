#include "apps/node/link_speed.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <fstream>

#include "apps/common/files.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// A virtual interface has no device, and reports a speed that means nothing.
uint64_t interface_bytes_per_s(const char* name) {
    constexpr uint64_t kBytesPerMegabit = 125'000;
    const std::string directory = str_cat("/sys/class/net/", name);
    int64_t megabits = 0;
    if (exists(str_cat(directory, "/device"))) std::ifstream(str_cat(directory, "/speed")) >> megabits;
    return megabits > 0 ? static_cast<uint64_t>(megabits) * kBytesPerMegabit : 0;
}

}  // namespace

std::vector<NetworkInterface> network_interfaces() {
    std::vector<NetworkInterface> interfaces;
    ifaddrs* all = nullptr;
    if (getifaddrs(&all) != 0) return interfaces;
    for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
        const int family = one->ifa_addr == nullptr ? AF_UNSPEC : one->ifa_addr->sa_family;
        if ((family != AF_INET && family != AF_INET6) || (one->ifa_flags & IFF_RUNNING) == 0) continue;
        const socklen_t length = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
        std::array<char, NI_MAXHOST> address{};
        if (getnameinfo(one->ifa_addr, length, address.data(), address.size(), nullptr, 0, NI_NUMERICHOST) != 0)
            continue;
        interfaces.push_back(
            {address.data(), interface_bytes_per_s(one->ifa_name), (one->ifa_flags & IFF_LOOPBACK) != 0});
    }
    freeifaddrs(all);
    return interfaces;
}

uint64_t link_bytes_per_s(const std::vector<std::string>& hosts, const std::vector<NetworkInterface>& interfaces) {
    for (const std::string& host : hosts) {
        if (host == "localhost" || host.starts_with("127.")) return 0;
        const auto found = std::ranges::find(interfaces, host, &NetworkInterface::address);
        if (found != interfaces.end()) return found->bytes_per_s;
    }
    uint64_t fastest = 0;
    for (const NetworkInterface& interface : interfaces) {
        if (interface.is_loopback) continue;
        if (interface.bytes_per_s == 0) return 0;
        fastest = std::max(fastest, interface.bytes_per_s);
    }
    return fastest;
}

}  // namespace sandstore

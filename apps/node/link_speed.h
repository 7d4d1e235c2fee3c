// The speed of the network link over which other nodes reach this one, which bounds --repair-rate=auto.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace sandstore {

struct NetworkInterface {
    std::string address;       // One of its IP addresses, as text. An interface with several is listed for each.
    uint64_t bytes_per_s = 0;  // 0: unknown, as for loopback and virtual interfaces.
    bool is_loopback = false;
};

// The interfaces of this machine that are running.
std::vector<NetworkInterface> network_interfaces();

// The speed of the interface that has the first local one of `hosts`. If they are only names or wildcards, it is the
// fastest interface's, provided that all speeds are known. 0: unknown.
uint64_t link_bytes_per_s(const std::vector<std::string>& hosts, const std::vector<NetworkInterface>& interfaces);

}  // namespace sandstore

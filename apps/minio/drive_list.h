// The drives on a command line, in MinIO's notation: /data{1...4}, /mnt/disk{01...12}/s3, or for several hosts
// http://host{1...4}:9000/data{1...4}. No I/O. Functions throw std::invalid_argument.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "net/address.h"

namespace sandstore {

// Of a cluster. Each drive is a node, and every node connects to every other.
inline constexpr size_t kDrivesMax = 64;

// The refusal of a cluster that would have more than kDrivesMax drives.
std::string too_many_drives();

bool names_hosts(const std::vector<std::string>& arguments);  // Whether any is a URL.

// Returns from one to kDrivesMax different directories.
std::vector<std::string> expand_drives(const std::vector<std::string>& arguments);

struct ListedHost {
    std::string name;  // Unique in the list, and usable as --host and as the stem of node IDs.
    HostPort server;   // Its S3 port.
    bool is_secure = false;
    std::vector<std::string> drives = {};
};

// Returns the hosts in the order in which they are first named. A URL without a port gets `default_port`.
std::vector<ListedHost> expand_hosts(const std::vector<std::string>& arguments, uint16_t default_port);

}  // namespace sandstore

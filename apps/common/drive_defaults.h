// The names and settings that `sandstore server` uses when it has several drives.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

namespace sandstore {

inline constexpr std::string_view kDriveNodePrefix = "drive-";       // Of its node IDs.
inline constexpr std::string_view kDrivesClusterPrefix = "server-";  // Of its cluster ID, unless one is configured.

// The data and parity fragments that a server of release 0.6 has set on its root directory.
constexpr std::pair<uint32_t, uint32_t> fixed_server_coding(size_t drives) {
    return {drives < 6 ? 2 : 4, drives < 4 ? 1 : 2};
}

}  // namespace sandstore

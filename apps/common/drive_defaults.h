// The names that `sandstore server` uses when it has several drives.
#pragma once

#include <string_view>

namespace sandstore {

inline constexpr std::string_view kDriveNodePrefix = "drive-";       // Of its node IDs.
inline constexpr std::string_view kDrivesClusterPrefix = "server-";  // Of its cluster ID, unless one is configured.

}  // namespace sandstore

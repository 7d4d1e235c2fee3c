// What `sandstore server` decides for itself when it has several drives.
#pragma once

#include <cstddef>
#include <string_view>

#include "messages/fs.pb.h"

namespace sandstore {

inline constexpr std::string_view kDriveNodePrefix = "drive-";       // Of its node IDs.
inline constexpr std::string_view kDrivesClusterPrefix = "server-";  // Of its cluster ID, unless one is configured.

// The erasure coding that it sets on the root directory.
inline pb::Coding default_coding_of(size_t drives) {
    pb::Coding coding;
    coding.set_data(drives < 6 ? 2 : 4);
    coding.set_parity(drives < 4 ? 1 : 2);
    return coding;
}

}  // namespace sandstore

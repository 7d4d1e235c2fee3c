// The directories on the command line of `sandstore server`, in MinIO's notation: /data{1...4}, /mnt/disk{01...12}/s3.
#pragma once

#include <string>
#include <vector>

namespace sandstore {

inline constexpr size_t kDrivesMax = 32;

// Returns one directory, or from three to kDrivesMax. Throws std::invalid_argument otherwise.
std::vector<std::string> expand_drives(const std::vector<std::string>& arguments);

}  // namespace sandstore

// The metadata in which the replica of a file keeps its mode, owner and modification time, and the modes and owners of
// the directories in its key. Logs replay through the parser, so what it accepts must never change.
//
//   1700000000000000/640:1000:100/750:1000:100x2/755:0:0      MTIME/FILE/PARENT AND GRANDPARENT/THE ONE ABOVE
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

inline constexpr const char* kOwnershipHeader = "x-amz-meta-sandstore-file";
inline constexpr size_t kOwnershipBytesMax = 300;

struct ModeAndOwner {
    uint32_t mode = 0;  // At most 07777.
    uint32_t uid = 0;
    uint32_t gid = 0;
    bool operator==(const ModeAndOwner&) const = default;
};

struct FileOwnership {
    uint64_t modify_time_us = 0;
    ModeAndOwner file;                      // Or the directory, if the key ends with a slash.
    std::vector<ModeAndOwner> directories;  // From its parent upwards, so that the key's prefix can change.
    bool operator==(const FileOwnership&) const = default;
};

// Returns at most kOwnershipBytesMax bytes. Outer directories that do not fit are given to root, with only the
// permissions that every user had in all of them.
std::string encode_ownership(const FileOwnership& ownership);
// Both return nothing for a malformed value.
std::optional<FileOwnership> parse_ownership(std::string_view value);
std::optional<uint64_t> modify_time_in(std::string_view value);  // In microseconds.

}  // namespace sandstore

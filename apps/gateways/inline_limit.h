// The default of --s3-inline-memory. Rows are paged, and the limit on pinned state guards memory. But they lie in the
// data directory, which may be far smaller than the disks for chunks, and a full one stops all writes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <system_error>

namespace sandstore {

// Of the file system that holds `directory`, or will when it is created. 0: unknown.
inline uint64_t disk_capacity(const std::filesystem::path& directory) {
    std::error_code error;
    std::filesystem::path path = std::filesystem::absolute(directory, error);
    while (path.has_relative_path() && !std::filesystem::exists(path, error)) path = path.parent_path();
    const uint64_t bytes = std::filesystem::space(path, error).capacity;
    return error ? 0 : bytes;
}

// Without a limit on state memory, nothing is evicted, and only this limit guards memory. On a metadata drive, rows
// do not compete with chunks.
inline uint64_t default_inline_limit(uint64_t disk_bytes, bool limits_state_memory, bool is_metadata_drive = false) {
    constexpr uint64_t kBytesMin = uint64_t{256} << 20;
    const uint64_t share_of_disk = is_metadata_drive ? 4 : 32;
    return limits_state_memory ? std::max(kBytesMin, disk_bytes / share_of_disk) : kBytesMin;
}

}  // namespace sandstore

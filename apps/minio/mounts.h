// Tells an empty directory whose file system is not mounted from a plain one (docs/operations/drives.md). The evidence
// is /etc/fstab, systemd's mount units, and a note of where the directory was when it was last served. That note is in
// the user's state directory, because it must not disappear with the drive.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

// Where a path is, according to /proc/self/mountinfo.
struct MountPlace {
    std::string mount_point;
    std::string inner_path;   // From the root of its file system. It also sees through a container's bind mount.
    std::string device = {};  // Of its file system, as "major:minor".
};

// These have no I/O. `path` is absolute and normal.
MountPlace place_in_mounts(const std::string& path, std::string_view mountinfo);
std::vector<std::string> mount_points_in_fstab(std::string_view text);
// `expected` are configured mount points, and `former_inner_path` is empty if there is no note. Returns "" if nothing
// suggests that a mount is missing.
std::string why_mount_is_missing(const std::string& path, const MountPlace& place,
                                 const std::vector<std::string>& expected, const std::string& former_inner_path);

// Returns the machine's own path for `path` if that is on the system's disk, also from inside a container, or else "".
std::string path_on_system_disk(const std::string& path, std::string_view mountinfo);
// Whether drives are usually mounted at this path of the machine: below /mnt or /media, or as /data1 is.
bool is_usual_mount_point(const std::string& system_path);

// The directory, or its nearest parent if it is missing, may be an empty directory of the system's disk where drives
// are usually mounted. Returns the machine's path of that, or else "".
std::string bare_mount_point(const std::string& directory);
std::string missing_mount(const std::string& directory);  // why_mount_is_missing(), from this machine's files.
void remember_mount(const std::string& directory);        // Writes the note, if there is a place for it.
// Whether the note alone shows a missing mount. Data that the directory has now was then hidden below that mount.
bool is_below_former_mount(const std::string& directory);
// Whether `file` in `directory` exists, and is not a leftover that was hidden when the directory was last served.
bool has_current_file(const std::string& directory, const std::string& file);
uint64_t file_system_bytes(const std::string& directory);  // Of its nearest parent if it is missing. 0: not known.
// The sign of MINIO_ROOTDRIVE_THRESHOLD_SIZE, or "". A `threshold_bytes` of 0 gives none. No I/O.
std::string why_system_disk(uint64_t bytes, uint64_t threshold_bytes);
bool is_mount_point(const std::string& directory);
std::optional<bool> is_rotational_device(uint64_t device);  // Nothing unless it is a block device.

}  // namespace sandstore

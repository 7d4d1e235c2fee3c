// What is on one drive besides its node's data: its label, the host's keys, and the operator's mark. The functions
// block for as long as the drive hangs.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <optional>
#include <string>

#include "apps/minio/drive_label.h"
#include "apps/minio/host_keys.h"

namespace sandstore {

struct DriveContents {
    // Changes nothing. `seal` opens the keys of a host among several, and may be null.
    static DriveContents read(const std::string& directory, const RootSeal* seal);
    static DriveContents from_json(const Json::Value& json);
    Json::Value to_json() const;

    bool has_label() const { return !label.record.server.empty(); }
    bool is_empty() const { return error.empty() && !has_label() && !is_single; }

    std::string error;  // Why the directory cannot be used. The other fields are then unset.
    DriveLabel label;
    HostKeys keys;
    bool is_single = false;      // It has the data of `sandstore server DIRECTORY`, and no label.
    bool is_marked_new = false;  // Only if it is empty.
    bool has_own_credentials = false;
    std::string missing_mount;  // Of an empty directory: why a file system should be mounted there.
    bool is_mount_point = false;
    std::optional<bool> is_rotational;
    uint64_t device = 0;
    uint64_t inode = 0;  // 0: the directory does not exist.
    uint64_t bytes = 0;  // Of an empty directory: the size of its file system.
    // It has a server's data, but below the mount that was last served. It counts as empty, and as a missing mount.
    bool is_hidden = false;
    std::string bare_mount_point = {};  // Of an empty directory, as in mounts.h.
};

std::string new_drive_mark(const std::string& directory);  // Its path.
bool has_new_drive_mark(const std::string& directory);     // One that lay below the drive's mount does not count.
// The directory has a server's data that a mount hid when it was last served, and the operator has not accepted it.
bool has_hidden_server(const std::string& directory);
std::string advice_on_hidden_server(const std::string& directory);

// These throw std::runtime_error.
void mark_drive_new(const std::string& directory);
// Writes `keys`, unless they are empty, and `label`. The drive must be marked as new, or be a single directory that
// becomes number 1, or have that number already. A new drive also gets `members` as its node's --members-file.
void claim_drive(const std::string& directory, const DriveLabel& label, const HostKeys& keys, const RootSeal* seal,
                 const std::string& members);
// Updates the label of a drive that has that number already. A retired drive loses its keys.
void relabel_drive(const std::string& directory, const DriveLabel& label);
// Encrypts them if `seal` is not null.
void store_drive_keys(const std::string& directory, const HostKeys& keys, const RootSeal* seal);

}  // namespace sandstore

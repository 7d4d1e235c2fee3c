// What is on one drive of `sandstore server`. A drive is known by its label (docs/reference/formats.md), never by its
// path. The functions block for as long as the drive hangs.
#pragma once

#include <json/value.h>

#include <string>

namespace sandstore {

struct DriveLabel {
    std::string server;   // A random ID that all drives of one server share. Empty: the drive has no label.
    uint32_t number = 0;  // From 1.
    uint32_t drives = 0;
    std::string host = {};  // The --host of its node. Empty: the server was created by a release without hosts.

    bool operator==(const DriveLabel&) const = default;
};

std::string node_of_drive(size_t number);

struct DriveContents {
    static DriveContents read(const std::string& directory);  // Changes nothing.
    static DriveContents from_json(const Json::Value& json);
    Json::Value to_json() const;

    bool is_empty() const { return error.empty() && label.server.empty(); }

    std::string error;  // Why the directory cannot be used. The other fields are then unset.
    DriveLabel label;
    std::string cluster_key;  // The bytes of its file.
    bool is_marked_new = false;
    bool has_own_credentials = false;
    uint64_t device = 0;
    uint64_t inode = 0;  // 0: the directory does not exist.
};

// These throw std::runtime_error.
std::string new_drive_mark(const std::string& directory);  // Its path.
void mark_drive_new(const std::string& directory);
// Writes the key and label of `wanted` to a drive that is marked as new. Any other drive must have that label already.
void claim_drive(const std::string& directory, const DriveContents& wanted);

}  // namespace sandstore

// Decides which node may run on which drive, from what was last seen on each. It touches no drive itself.
//
// - A server is created only if all drives are empty.
// - Later, an empty directory counts as a missing mount until the operator marks it as new.
// - A drive of another server, or a second one with the same label, is never used.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "apps/minio/drive_label.h"

namespace sandstore {

class DriveSet {
 public:
    DriveSet(std::vector<std::string> paths, bool has_default_credentials);

    void note(size_t drive, DriveContents contents) { drives_[drive].contents = std::move(contents); }
    void forget(size_t drive) { drives_[drive] = {}; }  // Its node has ended, or it does not respond.

    bool is_new() const;  // All drives are empty, and have been since the start.
    void create();        // If is_new(), once all drives are marked.
    // Returns whether it is known which server this is. Throws std::runtime_error if the server must not run.
    bool identify();

    // Returns the label and key with which a node now runs on the drive, or nothing and the reason.
    std::optional<DriveContents> admit(size_t drive, std::string* reason);
    std::string shared_file_system(size_t drive) const;  // A running drive that is on the same one, or "".

 private:
    struct Drive {
        std::optional<DriveContents> contents;
        bool is_running = false;
    };

    bool is_ours(const Drive& drive) const;
    void choose_server();
    uint32_t free_number(std::string* reason) const;

    const std::vector<std::string> paths_;
    const bool has_default_credentials_;
    std::vector<Drive> drives_;
    std::string server_;
    std::string cluster_key_;
    std::string host_;  // As in DriveLabel.
};

}  // namespace sandstore

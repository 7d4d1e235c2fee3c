// Derives the variables of each drive's node from those of `sandstore server`.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "apps/minio/drive_label.h"
#include "runtime/flags.h"

namespace sandstore {

class DriveSettings {
 public:
    // `peers` has the internal address of each drive, by its number. `tolerate` is as in MinioMode. Throws
    // std::invalid_argument.
    DriveSettings(Environment server, std::vector<std::string> peers, uint32_t tolerate);

    std::vector<std::string> shared_addresses() const;  // Of the ports for clients, S3's first.
    Environment of_node(const DriveLabel& label) const;

 private:
    Environment common_;
    std::vector<std::string> peers_;
    uint32_t tolerate_;
};

}  // namespace sandstore

// Translates MinIO's environment variables into those of a Sandstore node.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <map>
#include "runtime/flags.h"

namespace sandstore {

inline constexpr char kMinioParityVariable[] = "MINIO_STORAGE_CLASS_STANDARD";

struct MinioVariables {
    // Reads the MINIO_ variables and the files that they name. Throws std::invalid_argument for a value that cannot be
    // used, and for a feature whose absence would go unnoticed, such as encryption.
    explicit MinioVariables(Environment environment);

    // For the node: the caller's SANDSTORE_ variables, and where these are not set, the translations. Other names are
    // dropped, because a Compose file often gives one env file to all its services.
    Environment node;
    std::string address;          // Empty: not set.
    std::string console_address;  // Likewise.
    bool has_console = true;
    bool has_default_credentials = false;
    std::string former_root_password;    // MINIO_ROOT_PASSWORD_OLD.
    bool is_in_ci = false;               // MinIO then accepts drives on the system's disk.
    uint64_t system_disk_bytes_max = 0;  // MINIO_ROOTDRIVE_THRESHOLD_SIZE. 0: not set, or in CI.
    uint32_t parity = 0;                 // Of MINIO_STORAGE_CLASS_STANDARD=EC:N. 0: not set.
    std::vector<std::string> volumes;
    std::vector<std::string> cors_origins;
    std::map<std::string, std::string> buckets;    // Of MINIO_DEFAULT_BUCKETS, each with its policy or an empty string.
    std::map<std::string, std::string> providers;  // As in MinioMode.
    std::vector<std::string> files;                // That the variables name.
    std::vector<std::string> unused;               // The names of the MINIO_ variables that have no effect.
};

}  // namespace sandstore

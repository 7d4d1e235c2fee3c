// What `sandstore server` (apps/minio) asks of its node beyond the node's flags.
#pragma once

#include <string>
#include <vector>

namespace sandstore {

inline constexpr size_t kMinioPasswordBytesMin = 8;

struct MinioMode {
    bool is_on = false;  // Root's secret may be as short as a MinIO password.
    bool accepts_any_region = false;
    std::vector<std::string> buckets;       // Created, if they do not exist, before the first S3 request is served.
    std::vector<std::string> cors_origins;  // Their pages may use the buckets that have no CORS rules.
};

// The setting of this process. Like a flag, it changes only before the node starts.
inline MinioMode& minio_mode() {
    static MinioMode mode;
    return mode;
}

}  // namespace sandstore

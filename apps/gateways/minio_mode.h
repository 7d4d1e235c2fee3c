// What `sandstore server` (apps/minio) asks of its node beyond the node's flags.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace sandstore {

inline constexpr size_t kMinioPasswordBytesMin = 8;
// Providers whose names start with this follow the MINIO_IDENTITY_OPENID_ variables at every start.
inline constexpr const char* kMinioProviderName = "minio-openid";

struct MinioMode {
    bool is_on = false;  // Root's secret may be as short as a MinIO password.
    bool accepts_any_region = false;
    std::vector<std::string> buckets;       // Created, if they do not exist, before the first S3 request is served.
    std::vector<std::string> cors_origins;  // Their pages may use the buckets that have no CORS rules.
    std::string directory = {};             // A subdirectory that appears in it becomes a bucket.
    std::map<std::string, std::string> bucket_policies = {};  // For those of `buckets` that are created.
    std::map<std::string, std::string> providers = {};        // Records in JSON, by name.
    size_t drives = 1;
    uint32_t tolerate = 0;  // Recorded as `cluster tolerate` does, unless a number is recorded already. 0: none is.
    int supervisor = -1;    // With several drives, the socket of drive_link.h.
};

// The setting of this process. Like a flag, it changes only before the node starts.
inline MinioMode& minio_mode() {
    static MinioMode mode;
    return mode;
}

}  // namespace sandstore

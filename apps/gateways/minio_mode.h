// What `sandstore server` (apps/minio) asks of its node beyond the node's flags.
#pragma once

#include <json/forwards.h>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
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
    uint32_t forming = 0;          // While its cluster is being created, the drives of all hosts. Otherwise 0.
    uint32_t outgrown_drives = 0;  // At the start at which a server of release 0.6 grows, the drives that it had.
    bool is_shared = false;        // The cluster may have other hosts.
    std::set<std::string> siblings = {};  // The IDs of this host's nodes, whose addresses the supervisor decides.
    // Stores the key files on the node's drive, and throws std::runtime_error if it cannot. Null: they are durable.
    std::function<void()> store_keys = {};
    // Takes a greeting's body and cluster_news() of drive_membership.h. Returns nothing to refuse. Null: no URLs.
    std::function<std::optional<std::string>(std::string_view, const Json::Value&)> answer_greeting = {};
    size_t drives = 1;
    uint32_t tolerate = 0;   // Recorded as `cluster tolerate` does, unless a number is recorded already. 0: none is.
    int supervisor = -1;     // With several drives, the socket of drive_link.h.
    std::string drive = {};  // With a supervisor, the directory of this node's drive, as the user named it.
};

// The setting of this process. Like a flag, it changes only before the node starts.
inline MinioMode& minio_mode() {
    static MinioMode mode;
    return mode;
}

}  // namespace sandstore

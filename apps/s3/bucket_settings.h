// Reads the settings of a bucket of any S3 service. Everything throws std::runtime_error, also without the permission.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "apps/s3/place.h"

namespace sandstore::s3 {

// The subresources that hold settings.
inline constexpr const char* kBucketSubresources[] = {
    "versioning",        "object-lock", "lifecycle",         "tagging",      "encryption", "cors",    "website",
    "ownershipControls", "policy",      "publicAccessBlock", "notification", "acl",        "logging", "replication"};

// Returns the document, or "" if the bucket has the default or the service lacks the setting.
std::string read_bucket_setting(const Place& bucket, const std::string& subresource);

// Whether an AccessControlPolicy grants anything to others than the owner.
bool grants_to_others(const Element& acl);

// Returns the quota in bytes from MinIO's administration API. 0: there is none.
uint64_t read_minio_quota(const Place& bucket);

}  // namespace sandstore::s3

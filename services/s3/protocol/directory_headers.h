// Headers that only directory buckets return.
#pragma once

namespace sandstore::s3 {

// Has the value "directory" in responses to HeadBucket and ListObjects.
inline constexpr const char* kBucketTypeHeader = "x-sandstore-bucket-type";

}  // namespace sandstore::s3

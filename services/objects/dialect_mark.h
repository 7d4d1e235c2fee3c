// The blob directory of a bucket in MinIO's dialect has this extended attribute, so that the dialect survives the loss
// of the bucket's record.
#pragma once

namespace sandstore::s3 {

inline constexpr const char* kMinioDialectMark = "user.sandstore.minio-dialect";

}  // namespace sandstore::s3

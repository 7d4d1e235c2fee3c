// The S3 extensions behind `sandstore s3 dialect` and `sandstore s3 public` (docs/reference/minio-dialect.md).
#pragma once

namespace sandstore::s3 {

inline constexpr const char* kDialectParameter = "sandstore-dialect";
inline constexpr const char* kPublicParameter = "sandstore-public";

}  // namespace sandstore::s3

// The identity record that holds the cluster's S3 dialect (services/s3/dialect.h). Earlier releases ignore it.
#pragma once

namespace sandstore {

inline constexpr const char* kDialectRecord = "settings/s3";  // {"dialect": "minio"}

}  // namespace sandstore

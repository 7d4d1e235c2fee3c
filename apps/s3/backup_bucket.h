// A backup directory below a prefix of a bucket at any S3 service. Each file is one object, so a copy of the prefix is
// a local backup directory. Memory is bounded by a few chunks in flight and one part of a manifest.
#pragma once

#include "apps/common/backup_services.h"

namespace sandstore::s3 {

// As open_backup_bucket(). The bucket must exist.
std::unique_ptr<BackupStorage> open_bucket_storage(const std::string& address, const BackupOrigin* origin);

}  // namespace sandstore::s3

// MinIO's x-minio-force-delete, which deletes all versions of a key and of the keys below it, or those of a bucket.
// The caller needs the permission for each version. It is not atomic: after an error, some are gone.
#pragma once

#include "services/s3/call.h"

namespace sandstore::s3 {

bool is_forced_delete(const Call& call);
Task<> delete_by_force(Call& call);

}  // namespace sandstore::s3

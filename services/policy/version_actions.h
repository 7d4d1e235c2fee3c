// AWS checks a request that names a version under an action of its own, such as s3:GetObjectVersion, whereas MinIO
// checks it as s3:GetObject. A bucket policy that was written for MinIO names only the latter.
#pragma once

#include "services/policy/policy.h"

namespace sandstore {

// Returns the policy in which each action also stands for the one on versions. That holds wherever the policy denies,
// but where it grants only for reading: the permanent deletion of a version is never granted implicitly.
Policy with_version_actions(Policy policy);

}  // namespace sandstore

// One pass of a bucket's lifecycle rules over their prefixes. It proposes only steps that the range accepts if the rows
// are still as they were listed.
#pragma once

#include "services/objects/object_store.h"

namespace sandstore::s3 {

struct LifecyclePass {
    uint64_t due_us = UINT64_MAX;  // When the first of the remaining items expires.
    uint64_t listed = 0;
    bool must_repeat = false;  // The rules changed during the pass, or a step was refused.
};

// `level` is the cluster's feature level. Throws Error.
Task<LifecyclePass> apply_lifecycle(ObjectStore& store, BucketPointer bucket, uint32_t level);

void count_swept(ObjectStore& store, const char* what, uint64_t items = 1);

}  // namespace sandstore::s3

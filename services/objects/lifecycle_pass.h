// One pass of a bucket's lifecycle rules over their prefixes. It proposes only steps that the range accepts if the rows
// are still as they were listed.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "services/objects/object_store.h"

namespace sandstore::s3 {

struct LifecyclePass {
    uint64_t due_us = UINT64_MAX;  // When the first of the remaining items expires.
    uint64_t listed = 0;
    bool must_repeat = false;  // The rules changed during the pass, or a step was refused.
};

// How far a pass has come. It is valid for one version of the bucket's settings.
struct LifecycleCursor {
    LifecyclePass pass;
    size_t finished_prefixes = 0;
    std::string row;  // The first one of a key. The keys before it are done.
};

// Continues at the cursor, and advances it after each page. Returns false if `may_continue`, which is awaited between
// pages, has stopped it. `level` is the cluster's feature level. Throws Error.
Task<bool> apply_lifecycle(ObjectStore& store, BucketPointer bucket, uint32_t level, LifecycleCursor* cursor,
                           std::function<Task<bool>()> may_continue);

void count_swept(ObjectStore& store, const char* what, uint64_t items = 1);

}  // namespace sandstore::s3

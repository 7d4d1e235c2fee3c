// What nobody asks for: lifecycle rules are carried out, blobs that are part of nothing are removed, and so is what is
// left of deleted buckets. The gateways take turns, but nothing depends on that: each step names what it has seen, and
// the range refuses it when that is no longer so. A sweep keeps no state, and may end anywhere.
#pragma once

#include "services/objects/object_store.h"

namespace sandstore::s3 {

Task<> sweep(ObjectStore& store, BucketPointer bucket);
// All buckets, again and again, for as long as the task lives. What fails is logged, and tried in the next turn.
Task<> keep_sweeping(ObjectStore& store);

}  // namespace sandstore::s3

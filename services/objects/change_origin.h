// Tells change journals who has made a change, and the state machine whether that was a replication rule.
#pragma once

#include "services/objects/directory_store.h"

namespace sandstore::s3 {

// Takes the origin from the pointer's request, if the step can have a record and all nodes know the field.
Task<> add_origin(DirectoryStore& directories, const BucketPointer& bucket, pb::ChangeObject* step);

}  // namespace sandstore::s3

// The life of a bucket that receives another server's versions with their IDs, times and locks
// (docs/design/server-migration.md). It is created closed, and opening it is permanent.
//
// While it is closed, only steps of the current run change its objects, and may remove locked versions. Beginning a run
// and opening the bucket both replace the run in the bucket's row, raise the epoch there, and then seal the ranges.
// A gateway sends a step only with the epoch of a row that has the step's run. So once either call has returned, no
// step of an earlier run takes effect, however late it arrives. Everything here throws Error.
#pragma once

#include <string>

#include "messages/buckets.pb.h"
#include "runtime/task.h"
#include "services/objects/bucket_pointer.h"
#include "services/objects/errors.h"

namespace sandstore::s3 {

class ObjectStore;

inline constexpr ErrorCode kImportRefused{409, "InvalidBucketState"};

inline bool is_closed(const pb::Bucket& bucket) {
    return bucket.has_import() && !bucket.import().is_open();
}

// Returns the token of a new run.
Task<std::string> begin_import_run(ObjectStore& store, BucketPointer bucket);
// Admits clients on every gateway. Fails if another run has begun since `run`. It can be repeated.
Task<> open_imported_bucket(ObjectStore& store, BucketPointer bucket, std::string run);
// Deletes a closed bucket with all its versions.
Task<> abandon_import(ObjectStore& store, BucketPointer bucket);

// Whether a bucket with these settings takes the step, as far as imports are concerned.
bool admits_step(const pb::Bucket& bucket, const pb::ChangeObject& step);
[[noreturn]] void refuse_step(const pb::Bucket& bucket, const pb::ChangeObject& step);

}  // namespace sandstore::s3

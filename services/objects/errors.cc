#include "services/objects/errors.h"

namespace sandstore::s3 {

void fail_without_bucket() {
    fail(kNoSuchBucket, "The specified bucket does not exist");
}

void demand(pb::ObjectRefusal refusal) {
    switch (refusal) {
        case pb::REFUSAL_NONE:
            return;
        case pb::REFUSAL_NO_SUCH_KEY:
            fail(kNoSuchKey, "The specified key does not exist.");
        case pb::REFUSAL_NO_SUCH_VERSION:
            fail({404, "NoSuchVersion"}, "The specified version does not exist.");
        case pb::REFUSAL_NO_SUCH_UPLOAD:
            fail(kNoSuchUpload, "The specified upload does not exist. It may have been aborted or completed.");
        case pb::REFUSAL_PRECONDITION:
            fail(kPreconditionFailed, "At least one of the pre-conditions you specified did not hold");
        case pb::REFUSAL_INVALID_PART:
            fail(kInvalidPart, "A part was not uploaded, or its ETag or checksum does not match.");
        case pb::REFUSAL_LOCKED:
            fail(kAccessDenied, "Access Denied because object protected by object lock.");
        case pb::REFUSAL_MARKER:
            fail(kMethodNotAllowed, "The specified version is a delete marker.");
        case pb::REFUSAL_NOT_RESERVED:
            fail({400, "RequestTimeout"}, "The upload was idle for too long and was aborted. Retry the upload.");
        case pb::REFUSAL_OTHER_RANGE:
            fail({409, "KeysInSeveralRanges"},
                 "This key is in a different key range from the lowest key of the batch. Send it in a separate batch.");
        case pb::REFUSAL_OVER_QUOTA:
            fail(kInsufficientStorage, "Bucket quota exceeded. See `sandstore s3 quota`.");
        case pb::REFUSAL_QUOTA_HELD:
            fail(kSlowDown, "Concurrent writes have reserved the rest of the bucket's quota. Try again.");
        case pb::REFUSAL_OVERTAKEN:
            fail(kSlowDown, "A concurrent request has written a newer version of the object. Try again.");
        default:
            fail(kSlowDown, "A concurrent request is deleting the bucket. Try again.");
    }
}

}  // namespace sandstore::s3

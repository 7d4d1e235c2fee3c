#include "services/objects/errors.h"

#include "runtime/text.h"

namespace sandstore::s3 {

void fail(ErrorCode code, std::string_view message, std::string_view details, std::string_view headers) {
    Error error(code, message);
    error.details = details;
    error.headers = headers;
    throw error;
}

void fail_without_bucket() {
    fail(kNoSuchBucket, "The specified bucket does not exist");
}

void demand(const pb::Status& status) {
    // Nodes of all releases begin this refusal with the same words. It ends when an operator raises the level.
    if (status.code() == pb::STATUS_INVALID_ARGUMENT &&
        status.message().starts_with("this operation requires a higher feature level")) {
        fail(kUnavailable, status.message());
    }
    switch (status.code()) {
        case pb::STATUS_OK:
            return;
        case pb::STATUS_RESOURCE_EXHAUSTED:
            fail(kSlowDown, status.message(), "", str_cat("Retry-After: ", status.retry_after_ms() / 1000 + 1, "\r\n"));
        case pb::STATUS_UNAVAILABLE:
        case pb::STATUS_DEADLINE_EXCEEDED:
        case pb::STATUS_ESTALE:
            fail(kUnavailable, status.message());
        case pb::STATUS_EACCES:
            fail(kAccessDenied, status.message());
        case pb::STATUS_EFBIG:
            fail(kEntityTooLarge, status.message());
        case pb::STATUS_ENOSPC:
        case pb::STATUS_EDQUOT:
            fail(kInsufficientStorage, status.message());
        default:
            fail(kInternalError, status.message());
    }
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

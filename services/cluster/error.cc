#include "services/cluster/error.h"

#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore::cluster {
namespace {

ErrorCode error_code_of(const pb::Status& status) {
    switch (status.code()) {
        case pb::STATUS_INVALID_ARGUMENT:  // This refusal ends when an operator raises the level.
            return has_reason(status, pb::Status::NEEDS_LEVEL) ? kUnavailable : kInternalError;
        case pb::STATUS_RESOURCE_EXHAUSTED:
            return kOverloaded;
        case pb::STATUS_UNAVAILABLE:
        case pb::STATUS_DEADLINE_EXCEEDED:
        case pb::STATUS_ESTALE:
            return kUnavailable;
        case pb::STATUS_EACCES:
            return kAccessDenied;
        case pb::STATUS_EFBIG:
            return kTooLarge;
        case pb::STATUS_ENOSPC:
        case pb::STATUS_EDQUOT:
            return kNoSpace;
        default:
            return kInternalError;
    }
}

}  // namespace

void fail(ErrorCode code, std::string_view message, std::string_view details, std::string_view headers) {
    Error error(code, message);
    error.details = details;
    error.headers = headers;
    throw Error(error);
}

bool Error::has_reason(pb::Status::Reason wanted) const {
    return sandstore::has_reason(reason, what(), wanted);
}

void demand(const pb::Status& status) {
    if (status.code() == pb::STATUS_OK) return;
    Error error(error_code_of(status), status.message());
    error.reason = status.reason();
    if (error.code == kOverloaded) error.headers = str_cat("Retry-After: ", status.retry_after_ms() / 1000 + 1, "\r\n");
    throw Error(error);
}

}  // namespace sandstore::cluster

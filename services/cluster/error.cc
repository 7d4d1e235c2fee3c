#include "services/cluster/error.h"

#include "runtime/text.h"

namespace sandstore::cluster {

void fail(ErrorCode code, std::string_view message, std::string_view details, std::string_view headers) {
    Error error(code, message);
    error.details = details;
    error.headers = headers;
    throw Error(error);
}

// Nodes of all releases begin this refusal with the same words. It ends when an operator raises the level.
bool needs_higher_level(std::string_view message) {
    return message.starts_with("this operation requires a higher feature level");
}

void demand(const pb::Status& status) {
    if (status.code() == pb::STATUS_INVALID_ARGUMENT && needs_higher_level(status.message())) {
        fail(kUnavailable, status.message());
    }
    switch (status.code()) {
        case pb::STATUS_OK:
            return;
        case pb::STATUS_RESOURCE_EXHAUSTED:
            fail(kOverloaded, status.message(), "",
                 str_cat("Retry-After: ", status.retry_after_ms() / 1000 + 1, "\r\n"));
        case pb::STATUS_UNAVAILABLE:
        case pb::STATUS_DEADLINE_EXCEEDED:
        case pb::STATUS_ESTALE:
            fail(kUnavailable, status.message());
        case pb::STATUS_EACCES:
            fail(kAccessDenied, status.message());
        case pb::STATUS_EFBIG:
            fail(kTooLarge, status.message());
        case pb::STATUS_ENOSPC:
        case pb::STATUS_EDQUOT:
            fail(kNoSpace, status.message());
        default:
            fail(kInternalError, status.message());
    }
}

}  // namespace sandstore::cluster

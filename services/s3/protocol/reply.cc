#include "services/s3/protocol/reply.h"

#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

// The codes of botocore's retry rules that S3 services use.
constexpr std::string_view kThrottlingCodes =
    "SlowDown RequestTimeout RequestTimeoutException Throttling ThrottlingException RequestThrottled "
    "RequestLimitExceeded BandwidthLimitExceeded TooManyRequests TooManyRequestsException PriorRequestNotComplete";

}  // namespace

Element error_in(const Reply& reply) {
    try {
        return reply.xml("Error");
    } catch (const Error&) {
        return {};
    }
}

void correct_early_status(Reply* reply) {
    try {
        if (reply->xml("").name != "Error") return;
    } catch (const Error&) {
        reply->code = kInternalError.http;
        return;
    }
    const std::string code = error_in(*reply)["Code"].text;
    reply->code = kInvalidRequest.http;
    for (const ErrorCode& known : {kInternalError, kSlowDown, kUnavailable, kPreconditionFailed, kAccessDenied,
                                   kInsufficientStorage, kNoSuchKey, kNoSuchUpload, kNoSuchBucket}) {
        if (code == known.name) reply->code = known.http;
    }
}

ResponseClass classify_reply(const Reply& reply, uint64_t wall_us) {
    const ResponseClass found = classify_response(reply.code, reply.headers, wall_us);
    if (reply.code < kInvalidRequest.http) return found;
    const std::string code = error_in(reply)["Code"].text;
    if (code.empty() || !is_among(kThrottlingCodes, code)) return found;
    return {ResponseClass::kThrottled, retry_after_us_in(reply.headers, wall_us)};
}

bool may_blame_keys(const Reply& reply) {
    if (reply.code != kInvalidRequest.http && reply.code != kAccessDenied.http) return false;
    // The response to a HEAD request has no body that could name the error.
    return reply.body.empty() ||
           is_among("ExpiredToken InvalidAccessKeyId InvalidToken InvalidTokenId TokenRefreshRequired",
                    error_in(reply)["Code"].text);
}

}  // namespace sandstore::s3

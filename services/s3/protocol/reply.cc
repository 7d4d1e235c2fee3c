#include "services/s3/protocol/reply.h"

#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr int kRequestTimedOut = 408;
constexpr int kTooManyRequests = 429;
constexpr int kBadGateway = 502;
constexpr int kGatewayTimeout = 504;
constexpr uint64_t kRetryAfterMaxS = 60;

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

bool is_transient(const Reply& reply) {
    const std::string code = error_in(reply)["Code"].text;
    return reply.code == 0 || reply.code == kRequestTimedOut || reply.code == kTooManyRequests ||
           reply.code == kInternalError.http || (reply.code >= kBadGateway && reply.code <= kGatewayTimeout) ||
           code == kSlowDown.name || code == "RequestTimeout";
}

bool may_blame_keys(const Reply& reply) {
    if (reply.code != kInvalidRequest.http && reply.code != kAccessDenied.http) return false;
    // The response to a HEAD request has no body that could name the error.
    return reply.body.empty() ||
           is_among("ExpiredToken InvalidAccessKeyId InvalidToken InvalidTokenId TokenRefreshRequired",
                    error_in(reply)["Code"].text);
}

uint64_t retry_after_s(const Reply& reply) {
    return std::min(whole_number(value_in(reply.headers, "retry-after")).value_or(0), kRetryAfterMaxS);
}

}  // namespace sandstore::s3

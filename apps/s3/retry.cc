#include "apps/s3/retry.h"

#include <algorithm>
#include <random>

#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr int kFailuresMax = 6;
constexpr int kThrottlesMax = 12;
constexpr int kRequestAttemptsMax = 100;
constexpr uint64_t kFirstPauseMs = 100;
constexpr int kDoublingsMax = 5;
constexpr uint64_t kRetryAfterMaxS = 60;
constexpr int kTooManyRequests = 429;
constexpr int kBadGateway = 502;
constexpr int kGatewayTimeout = 504;

std::string error_code_of(const Reply& reply) {
    try {
        return reply.xml("Error")["Code"].text;
    } catch (const Error&) {
        return "";
    }
}

}  // namespace

void correct_early_status(Reply* reply) {
    try {
        if (reply->xml("").name != "Error") return;
    } catch (const Error&) {
        reply->code = kInternalError.http;
        return;
    }
    const std::string code = error_code_of(*reply);
    reply->code = kInvalidRequest.http;
    for (const ErrorCode& known : {kInternalError, kSlowDown, kUnavailable, kPreconditionFailed, kAccessDenied,
                                   kInsufficientStorage, kNoSuchKey, kNoSuchUpload, kNoSuchBucket}) {
        if (code == known.name) reply->code = known.http;
    }
}

std::optional<std::chrono::milliseconds> Retries::after(const Reply& reply, bool others_succeeded) {
    const std::string code = error_code_of(reply);
    // The response to a HEAD request has no body that could name the error.
    const bool is_throttled = code == kSlowDown.name || reply.code == kTooManyRequests ||
                              (reply.code == kSlowDown.http && reply.body.empty());
    const bool is_transient = reply.code == 0 || code == "RequestTimeout" || reply.code == kInternalError.http ||
                              (reply.code >= kBadGateway && reply.code <= kGatewayTimeout);
    if (others_succeeded) throttles_without_progress_ = 0;
    const bool gives_up =
        is_throttled ? ++throttles_without_progress_ == kThrottlesMax : !is_transient || ++failures_ == kFailuresMax;
    if (gives_up || attempts_ + 1 == kRequestAttemptsMax) return std::nullopt;

    const uint64_t backoff_ms = kFirstPauseMs << std::min(attempts_++, kDoublingsMax);
    const uint64_t asked_s = whole_number(value_in(reply.headers, "retry-after")).value_or(0);
    const std::chrono::milliseconds asked = std::chrono::seconds(std::min(asked_s, kRetryAfterMaxS));
    const uint64_t least_ms = std::max(backoff_ms / 2, static_cast<uint64_t>(asked.count()));
    std::random_device random;
    const uint64_t spread_ms = std::max(backoff_ms, least_ms / 2);
    return std::chrono::milliseconds(std::uniform_int_distribution<uint64_t>(least_ms, least_ms + spread_ms)(random));
}

}  // namespace sandstore::s3

// How a request fails, in S3's words. An Error is thrown where it is found, and caught once, where the answer is made.
// It never reaches an actor.
#pragma once

#include <stdexcept>
#include <string>
#include <string_view>

#include "messages/common.pb.h"
#include "messages/objects.pb.h"

namespace sandstore::s3 {

struct ErrorCode {
    int http;
    std::string_view name;
    bool operator==(const ErrorCode&) const = default;
};

// Those that several places give, or that somebody looks for. Others stand where they are given.
inline constexpr ErrorCode kAccessDenied{403, "AccessDenied"};
inline constexpr ErrorCode kBadDigest{400, "BadDigest"};
inline constexpr ErrorCode kEntityTooLarge{400, "EntityTooLarge"};
inline constexpr ErrorCode kEntityTooSmall{400, "EntityTooSmall"};
inline constexpr ErrorCode kIncompleteBody{400, "IncompleteBody"};
inline constexpr ErrorCode kInsufficientStorage{507, "InsufficientStorage"};
inline constexpr ErrorCode kInternalError{500, "InternalError"};
inline constexpr ErrorCode kInvalidArgument{400, "InvalidArgument"};
inline constexpr ErrorCode kInvalidPart{400, "InvalidPart"};
inline constexpr ErrorCode kInvalidRequest{400, "InvalidRequest"};
inline constexpr ErrorCode kMalformedXml{400, "MalformedXML"};
inline constexpr ErrorCode kMethodNotAllowed{405, "MethodNotAllowed"};
inline constexpr ErrorCode kMissingContentLength{411, "MissingContentLength"};
inline constexpr ErrorCode kNoSuchBucket{404, "NoSuchBucket"};
inline constexpr ErrorCode kNoSuchKey{404, "NoSuchKey"};
inline constexpr ErrorCode kNoSuchUpload{404, "NoSuchUpload"};
inline constexpr ErrorCode kNotImplemented{501, "NotImplemented"};
inline constexpr ErrorCode kPreconditionFailed{412, "PreconditionFailed"};
inline constexpr ErrorCode kSignatureDoesNotMatch{403, "SignatureDoesNotMatch"};
inline constexpr ErrorCode kSlowDown{503, "SlowDown"};
inline constexpr ErrorCode kUnavailable{503, "ServiceUnavailable"};  // Of a change: it may have happened.

struct Error : std::runtime_error {
    Error(ErrorCode of, std::string_view message) : std::runtime_error(std::string(message)), code(of) {}

    ErrorCode code;
    std::string details;  // XML elements for its document.
    std::string headers;  // Lines for the answer.
};

// These throw it; the last two unless all is well.
[[noreturn]] void fail(ErrorCode code, std::string_view message, std::string_view details = "",
                       std::string_view headers = "");
[[noreturn]] void fail_without_bucket();
void demand(const pb::Status& status);
void demand(pb::ObjectRefusal refusal);

}  // namespace sandstore::s3

// How a call to the cluster fails. An Error is thrown where the failure is found, and caught where a front end turns it
// into a response of its protocol. It never reaches an actor.
#pragma once

#include <stdexcept>
#include <string>
#include <string_view>

#include "messages/common.pb.h"

namespace sandstore::cluster {

// The REST API, the console's API and S3 send both fields as they are, so neither may change.
struct ErrorCode {
    int http;
    std::string_view name;
    bool operator==(const ErrorCode&) const = default;
};

inline constexpr ErrorCode kAccessDenied{403, "AccessDenied"};
inline constexpr ErrorCode kInternalError{500, "InternalError"};
inline constexpr ErrorCode kInvalidArgument{400, "InvalidArgument"};
inline constexpr ErrorCode kNoSpace{507, "InsufficientStorage"};
inline constexpr ErrorCode kNoSuchTable{404, "NoSuchTable"};
inline constexpr ErrorCode kOverloaded{503, "SlowDown"};
inline constexpr ErrorCode kTooLarge{400, "EntityTooLarge"};
inline constexpr ErrorCode kUnavailable{503, "ServiceUnavailable"};  // A change may or may not have been applied.

struct Error : std::runtime_error {
    Error(ErrorCode of, std::string_view message) : std::runtime_error(std::string(message)), code(of) {}

    bool has_reason(pb::Status::Reason wanted) const;  // As in runtime/status_reason.h.

    ErrorCode code;
    pb::Status::Reason reason = pb::Status::NO_REASON;
    std::string details;  // For the response's body, in the format of the front end that has set it.
    std::string headers;  // Lines for the response.
};

[[noreturn]] void fail(ErrorCode code, std::string_view message, std::string_view details = "",
                       std::string_view headers = "");
void demand(const pb::Status& status);  // Throws unless it is OK.

}  // namespace sandstore::cluster

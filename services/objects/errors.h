// How a request fails, in S3's words. An Error is thrown where it is found, and caught once, where the answer is made.
// It never reaches an actor.
#pragma once

#include "messages/objects.pb.h"
#include "services/cluster/error.h"

namespace sandstore::s3 {

using cluster::demand, cluster::Error, cluster::ErrorCode, cluster::fail;
using cluster::kAccessDenied, cluster::kInternalError, cluster::kInvalidArgument, cluster::kUnavailable;

// Those that several places give, or that somebody looks for. Others stand where they are given.
inline constexpr ErrorCode kBadDigest{400, "BadDigest"};
inline constexpr ErrorCode kEntityTooLarge = cluster::kTooLarge;
inline constexpr ErrorCode kEntityTooSmall{400, "EntityTooSmall"};
inline constexpr ErrorCode kIncompleteBody{400, "IncompleteBody"};
inline constexpr ErrorCode kInsufficientStorage = cluster::kNoSpace;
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
inline constexpr ErrorCode kSlowDown = cluster::kOverloaded;

// These throw Error; the second unless all is well.
[[noreturn]] void fail_without_bucket();
void demand(pb::ObjectRefusal refusal);

}  // namespace sandstore::s3

// The cause of a failure, for callers that must tell apart failures with the same code.
//
// Releases before 0.7 send no pb::Status::reason, and their callers search the message. The words that they send and
// search for are below, each once. A sender puts the constant into its message and sets the reason. A caller asks
// has_reason(), and never reads the message itself.
#pragma once

#include <string_view>

#include "messages/common.pb.h"

namespace sandstore {

using StatusReason = pb::Status::Reason;

namespace legacy_words {

inline constexpr std::string_view kLogDiverged = "does not follow";
inline constexpr std::string_view kNoMajority = "no majority";
inline constexpr std::string_view kRateLimited = "rate limit exceeded";
inline constexpr std::string_view kNoSuchActor = "has no actor";
inline constexpr std::string_view kNoSuchGroup = "no such Raft group";
inline constexpr std::string_view kNeedsRaft = "--replicator=noop";
inline constexpr std::string_view kNeedsLevel = "this operation requires a higher feature level";
inline constexpr std::string_view kAtLevel0 = "the cluster has nodes of a release without feature levels";
inline constexpr std::string_view kReplicaStarting = "is starting";
inline constexpr std::string_view kReplicaStopped = "has stopped";
inline constexpr std::string_view kReplicaRebuilt = "was rebuilt";
inline constexpr std::string_view kShardNotOpen = "is not open";
inline constexpr std::string_view kNoDataNode = "has no data node";
inline constexpr std::string_view kTooManyGroups = "too many Raft groups";
inline constexpr std::string_view kShardLimit = "--max-shards";
inline constexpr std::string_view kNodeFull = "out of memory";
inline constexpr std::string_view kLacksDocuments = "no data replica";  // In GroupsReport.Range.why.
inline constexpr std::string_view kUnknownQueryAtLevel0 = "The query has no operation that this version knows";

}  // namespace legacy_words

pb::Status make_status(pb::StatusCode code, StatusReason reason, std::string_view message);

// Whether a failure has the cause `wanted`. The message counts only if `sent` is NO_REASON. NEEDS_RAFT and AT_LEVEL_0
// are special cases of NEEDS_LEVEL.
bool has_reason(StatusReason sent, std::string_view message, StatusReason wanted);

inline bool has_reason(const pb::Status& status, StatusReason wanted) {
    return has_reason(status.reason(), status.message(), wanted);
}

// The refusal of a query by a release without feature levels, which is the only one to send these words.
bool is_unknown_query_at_level_0(const pb::Status& status);

// For the `why` of a GroupsReport.Range, from a leader of a release that does not set `lacks_documents`.
bool says_documents_are_lacking(std::string_view why);

}  // namespace sandstore

#include "runtime/status_reason.h"

#include <algorithm>

#include "runtime/message.h"

namespace sandstore {
namespace {

struct WordsOfReason {
    StatusReason reason;
    std::string_view words;
};

constexpr WordsOfReason kWordsOfReasons[] = {
    {pb::Status::LOG_DIVERGED, legacy_words::kLogDiverged},
    {pb::Status::NO_MAJORITY, legacy_words::kNoMajority},
    {pb::Status::RATE_LIMITED, legacy_words::kRateLimited},
    {pb::Status::NO_SUCH_ACTOR, legacy_words::kNoSuchActor},
    {pb::Status::NO_SUCH_ACTOR, legacy_words::kNoSuchGroup},
    {pb::Status::NEEDS_RAFT, legacy_words::kNeedsRaft},
    {pb::Status::AT_LEVEL_0, legacy_words::kAtLevel0},
    {pb::Status::REPLICA_NOT_READY, legacy_words::kReplicaStarting},
    {pb::Status::REPLICA_NOT_READY, legacy_words::kReplicaStopped},
    {pb::Status::REPLICA_NOT_READY, legacy_words::kReplicaRebuilt},
    {pb::Status::REPLICA_NOT_READY, legacy_words::kShardNotOpen},
    {pb::Status::NO_DATA_NODE, legacy_words::kNoDataNode},
    {pb::Status::GROUP_LIMIT, legacy_words::kTooManyGroups},
    {pb::Status::GROUP_LIMIT, legacy_words::kShardLimit},
    {pb::Status::NODES_FULL, legacy_words::kNodeFull},
};

}  // namespace

pb::Status make_status(pb::StatusCode code, StatusReason reason, std::string_view message) {
    pb::Status status = make_status(code, message);
    status.set_reason(reason);
    return status;
}

bool has_reason(StatusReason sent, std::string_view message, StatusReason wanted) {
    if (sent != pb::Status::NO_REASON) {
        const bool needs_level = sent == pb::Status::NEEDS_RAFT || sent == pb::Status::AT_LEVEL_0;
        return sent == wanted || (needs_level && wanted == pb::Status::NEEDS_LEVEL);
    }
    // Only a refusal itself begins with these words. A failure that quotes them may have had an effect.
    if (wanted == pb::Status::NEEDS_LEVEL) return message.starts_with(legacy_words::kNeedsLevel);
    return std::ranges::any_of(kWordsOfReasons, [&](const WordsOfReason& entry) {
        return entry.reason == wanted && message.find(entry.words) != std::string_view::npos;
    });
}

bool is_unknown_query_at_level_0(const pb::Status& status) {
    return status.message() == legacy_words::kUnknownQueryAtLevel0;
}

bool says_documents_are_lacking(std::string_view why) {
    return why.starts_with(legacy_words::kLacksDocuments);
}

}  // namespace sandstore

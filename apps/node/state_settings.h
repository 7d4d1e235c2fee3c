// The settings that take part in the replicated state's hash, and so must be the same wherever its log is applied.
#pragma once

#include "messages/envelope.pb.h"

namespace sandstore {

inline constexpr uint64_t kChunkCommitWindowUs = 600'000'000;

inline void set_replicated_settings(pb::StartStateMachine* settings) {
    constexpr uint64_t kSessionTimeoutUs = 3'600'000'000;
    constexpr uint32_t kSessionsMax = 10'000;
    settings->set_session_timeout_us(kSessionTimeoutUs);
    settings->set_sessions_max(kSessionsMax);
    settings->set_chunk_commit_window_us(kChunkCommitWindowUs);
}

}  // namespace sandstore

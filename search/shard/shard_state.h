// What a replica derives from its batches besides the documents. It is the user data of each commit
// (docs/reference/formats.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/index/index_definition.h"
#include "search/shard/recent_values.h"

namespace sandstore::search {

struct ShardState {
    static constexpr int64_t kRepliesKeptMs = 300'000;
    // The upper bits of `batches` count the forced recoveries that have lost writes (salvage.h).
    static constexpr int kRecoveryShift = 40;

    std::string encode() const;
    void decode(std::string_view bytes);  // Into a new state. Throws corrupt().
    static uint64_t batches_in(std::string_view bytes);

    // Moves `clock_ms` by the time since the last batch, but only a little at once, so that neither a pause nor a wall
    // clock that jumps makes recent replies look old.
    void advance_clock(int64_t batch_wall_ms);

    // Frees memory by replacing older values with watermarks, so that a write which needs one of them is refused.
    // The first time is a wall time, and the second one of `clock_ms`.
    void summarize_before(int64_t tombstones_ms, int64_t replies_ms);
    bool may_have_forgotten_delete(int64_t version_min, int64_t since_ms) const;
    bool may_have_forgotten_reply(std::string_view request_id) const;

    uint64_t batches = 0;
    uint64_t history = 0;  // The id of the last batch.
    int64_t next_seq_no = 0;
    int64_t wall_ms = 0;      // The latest time of a batch.
    int64_t clock_ms = 0;     // For the age of replies.
    IndexPointer definition;  // The last one in the log. Null before the first batch.
    RecentValues tombstones;  // By id: the version, in decimal.
    RecentValues replies;     // By request id.
};

}  // namespace sandstore::search

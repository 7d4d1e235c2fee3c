// Decides when a replica has come to rest with more on its disk than its state needs. A plain object of the RaftNode,
// which then replaces its log by a snapshot. Log positions count the bytes applied since the process started.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sandstore {

class RestWatch {
 public:
    static constexpr uint64_t kIntervalUs = 5'000'000;

    void note_state(uint64_t state_bytes) { peak_state_bytes_ = std::max(peak_state_bytes_, state_bytes); }
    void note_leftovers() { has_leftovers_ = true; }  // Of an earlier process or state, whose size is unknown.
    void begin_interval(uint64_t position) { interval_position_ = position; }

    bool has_shrunk(uint64_t state_bytes, bool needs_space) const {
        if (needs_space) return peak_state_bytes_ > state_bytes + (state_bytes + kShrunkBytesMin) / kShrunkShare;
        return peak_state_bytes_ > state_bytes + state_bytes / 2 + kShrunkBytesMin;
    }
    bool has_log(uint64_t position, uint64_t bytes_min) const {
        return has_leftovers_ || position - trimmed_position_ >= bytes_min;
    }
    bool is_quiet(uint64_t position) const { return position - interval_position_ < kQuietLogBytes; }
    bool was_trimmed_recently(uint64_t now_us) const { return trimmed_us_ != 0 && now_us - trimmed_us_ < kRecentUs; }

    void note_trim(uint64_t position, uint64_t state_bytes, uint64_t now_us) {
        trimmed_position_ = position;
        peak_state_bytes_ = state_bytes;
        trimmed_us_ = now_us;
        has_leftovers_ = false;
    }

 private:
    static constexpr uint64_t kShrunkBytesMin = uint64_t{1} << 20;
    static constexpr uint64_t kShrunkShare = 32;                    // Where space is needed.
    static constexpr uint64_t kQuietLogBytes = uint64_t{16} << 10;  // In one interval.
    static constexpr uint64_t kRecentUs = 60'000'000;

    uint64_t interval_position_ = 0;
    uint64_t trimmed_position_ = 0;
    uint64_t peak_state_bytes_ = 0;  // Since then.
    uint64_t trimmed_us_ = 0;
    bool has_leftovers_ = false;
};

}  // namespace sandstore

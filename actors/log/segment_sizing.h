// The size of a log's next segment. Large segments save syncs, but a log keeps three of them even when it is empty. So
// they grow with the bytes written, and are small again once the log is quiet.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <utility>

#include "messages/log.pb.h"

namespace sandstore {

class SegmentSizing {
 public:
    static constexpr uint64_t kQuietPeriodUs = 2'000'000;

    static uint64_t smallest_bytes(const pb::StartLog& start) {
        return start.segment_bytes_min() == 0 ? start.segment_bytes() : start.segment_bytes_min();
    }
    uint64_t next_bytes(const pb::StartLog& start) const {
        return std::clamp(std::bit_floor(busy_bytes_), smallest_bytes(start), start.segment_bytes());
    }

    void note_write(uint64_t bytes) {
        busy_bytes_ += bytes;
        period_bytes_ += bytes;
    }
    // Returns whether the log was quiet since the last call.
    bool end_period(const pb::StartLog& start) {
        if (std::exchange(period_bytes_, 0) > smallest_bytes(start) / kQuietShare) return false;
        busy_bytes_ = 0;
        return true;
    }

 private:
    static constexpr uint64_t kQuietShare = 32;

    uint64_t busy_bytes_ = 0;  // Since the last quiet period.
    uint64_t period_bytes_ = 0;
};

}  // namespace sandstore

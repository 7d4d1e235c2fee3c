// How long a disk's last syncs took. The fastest one counts, so that a single stall does not make the disk slow.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>

namespace sandstore {

// Not thread-safe.
class RecentSyncs {
 public:
    using Clock = std::chrono::steady_clock;

    void note(uint64_t elapsed_us, Clock::time_point now = Clock::now()) {
        syncs_[oldest_] = {elapsed_us, now};
        oldest_ = (oldest_ + 1) % syncs_.size();
    }

    // 0 if the disk has synced too seldom to tell.
    uint64_t fastest_us(Clock::time_point now = Clock::now()) const {
        if (now - syncs_[oldest_].ended > kRecent) return 0;
        return std::ranges::min(syncs_, {}, &Sync::elapsed_us).elapsed_us;
    }

 private:
    static constexpr std::chrono::seconds kRecent{15};
    struct Sync {
        uint64_t elapsed_us = 0;
        std::chrono::steady_clock::time_point ended;
    };

    std::array<Sync, 6> syncs_{};
    size_t oldest_ = 0;
};

}  // namespace sandstore

// The last samples of a latency, one for each round of probes. A minimum filters out queueing and single stalls.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

namespace sandstore {

class RecentSamples {
 public:
    void add(uint64_t sample) {
        std::shift_right(samples_.begin(), samples_.end(), 1);
        samples_[0] = sample;
    }
    // The minimum of the newest few samples, and that of all. 0 until there are enough.
    uint64_t sustained() const { return std::ranges::min(std::span(samples_).first<6>()); }
    uint64_t lasting() const { return std::ranges::min(samples_); }
    uint64_t peak() const { return std::ranges::max(samples_); }

 private:
    std::array<uint64_t, 24> samples_{};  // Newest first.
};

}  // namespace sandstore

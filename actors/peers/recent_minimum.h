// The lowest of the last few samples, which filters queueing and single stalls out of a latency.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

namespace sandstore {

class RecentMinimum {
 public:
    void add(uint64_t sample) { samples_[next_++ % samples_.size()] = sample; }
    uint64_t value() const { return std::ranges::min(samples_); }  // 0 until there are enough samples.

 private:
    std::array<uint64_t, 6> samples_{};
    size_t next_ = 0;
};

}  // namespace sandstore

// Bounds the repair traffic into one node (--repair-rate), for all requesters together. A part of the ChunkService.
//
// A transfer may begin unless the node is more than kBurstUs ahead of its rate, and is charged in full when it begins.
// Over any period the node thus receives at most the rate, plus kBurstUs of it, plus one chunk.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sandstore {

class RepairBudget {
 public:
    static constexpr uint64_t kBurstUs = 500'000;
    // Charged for a chunk until its length is known.
    static constexpr uint64_t kAssumedChunkBytes = uint64_t{8} << 20;

    void set_rate(uint64_t bytes_per_s) { bytes_per_s_ = bytes_per_s; }  // 0: no limit.

    // The time until all that was charged is within the rate.
    uint64_t ahead_us(uint64_t now_us) const { return paid_until_us_ - std::min(paid_until_us_, now_us); }

    void charge(uint64_t bytes, uint64_t now_us) { paid_until_us_ = std::max(paid_until_us_, now_us) + cost_us(bytes); }

    // Replaces the earlier charge `*charged` by `bytes`.
    void correct(uint64_t* charged, uint64_t bytes, uint64_t now_us) {
        if (bytes > *charged) charge(bytes - *charged, now_us);
        if (bytes < *charged) paid_until_us_ -= std::min(paid_until_us_, cost_us(*charged - bytes));
        *charged = bytes;
    }

 private:
    uint64_t cost_us(uint64_t bytes) const { return bytes_per_s_ == 0 ? 0 : bytes * 1'000'000 / bytes_per_s_; }

    uint64_t bytes_per_s_ = 0;
    uint64_t paid_until_us_ = 0;
};

}  // namespace sandstore

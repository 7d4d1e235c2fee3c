// The longest of a log's recent syncs. It halves with each faster sync, and expires while the log is idle.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sandstore {

class SyncLatency {
 public:
    void add(uint64_t took_us, uint64_t now_us, uint64_t lifetime_us) {
        longest_us_ = std::max(took_us, longest_us(now_us) / 2);
        expires_us_ = now_us + lifetime_us;
    }
    uint64_t longest_us(uint64_t now_us) const { return now_us < expires_us_ ? longest_us_ : 0; }

 private:
    uint64_t longest_us_ = 0;
    uint64_t expires_us_ = 0;
};

}  // namespace sandstore

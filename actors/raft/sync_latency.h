// The longest of a log's recent syncs. A disk that has just stalled is not trusted after one fast sync.
#pragma once

#include <cstdint>

namespace sandstore {

class SyncLatency {
 public:
    void add(uint64_t took_us, uint64_t now_us, uint64_t lifetime_us) {
        if (took_us < longest_us(now_us) / 2) return;
        longest_us_ = took_us;
        expires_us_ = now_us + lifetime_us;
    }
    uint64_t longest_us(uint64_t now_us) const { return now_us < expires_us_ ? longest_us_ : 0; }

 private:
    uint64_t longest_us_ = 0;
    uint64_t expires_us_ = 0;
};

}  // namespace sandstore

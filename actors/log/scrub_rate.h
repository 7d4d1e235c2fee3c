// The rule of --scrub-rate, for chunks, the pages of checkpoints and search segments alike.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sandstore {

inline constexpr uint64_t kAutoScrubPassSeconds = uint64_t{14} * 86'400;
inline constexpr uint64_t kAutoScrubBytesPerSecondMin = uint64_t{1} << 20;

struct ScrubRate {
    uint64_t bytes_per_s = 0;  // 0: no scrubbing.
    bool automatic = false;    // The rate rises above bytes_per_s, so that a pass takes kAutoScrubPassSeconds.

    uint64_t bytes_per_s_for(uint64_t stored_bytes) const {
        return automatic ? std::max(bytes_per_s, stored_bytes / kAutoScrubPassSeconds) : bytes_per_s;
    }
    bool operator==(const ScrubRate&) const = default;
};

}  // namespace sandstore

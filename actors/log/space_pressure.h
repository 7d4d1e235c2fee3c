// Whether garbage is worth collecting at a high cost, because the disk is nearly full or has been lately. The pressure
// outlasts the shortage: otherwise the first deletes would end it, and the later ones would free nothing.
#pragma once

#include <cstdint>

namespace sandstore {

class SpacePressure {
 public:
    static constexpr uint64_t kLingerUs = 900'000'000;

    // Returns whether the disk has just become short of space.
    bool update(bool is_short, uint64_t now_us) {
        const bool was_short = ends_us_ == UINT64_MAX;
        if (is_short || was_short) ends_us_ = is_short ? UINT64_MAX : now_us + kLingerUs;
        return is_short && !was_short;
    }
    bool is_on(uint64_t now_us) const { return now_us < ends_us_; }

 private:
    uint64_t ends_us_ = 0;
};

}  // namespace sandstore

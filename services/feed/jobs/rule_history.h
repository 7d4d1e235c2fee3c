// Recognizes replicas that a rule wrote before the disks of its source were rolled back.
//
// Each replica names a recent renewal of the job, and the stored progress lists the periods without renewals. A replica
// from such a period belongs to a history that the source has lost.
#pragma once

#include <algorithm>
#include <cstdint>

#include "services/feed/jobs/replication_state.h"

namespace sandstore::feed {

class RuleHistory {
 public:
    // `progress` must outlive it.
    RuleHistory(RuleProgress& progress, uint64_t wall_us)
        : progress_(progress), stored_ms_(progress.renewed_ms), start_ms_(wall_us / 1000) {
        constexpr size_t kPausesMax = 16;  // The longest ones are kept.
        if (stored_ms_ >= start_ms_) return;
        auto& pauses = progress_.pauses;
        const auto is_shorter = [](const auto& one, const auto& other) {
            return one[1] - one[0] < other[1] - other[0];
        };
        auto& pause = pauses.size() < kPausesMax ? pauses.emplace_back(2)
                                                 : *std::min_element(pauses.begin(), pauses.end(), is_shorter);
        pause[0] = stored_ms_;
        pause[1] = start_ms_;
    }

    // Call before each renewal.
    void note_renewal(uint64_t wall_us) {
        stored_ms_ = progress_.renewed_ms;
        progress_.renewed_ms = std::max({stored_ms_, start_ms_, wall_us / 1000});
    }
    uint64_t mark() const { return stored_ms_; }  // For a replica that is written now.
    bool has_lost(uint64_t mark) const {
        const auto& pauses = progress_.pauses;
        return std::any_of(pauses.begin(), pauses.end(),
                           [mark](const auto& pause) { return pause[0] < mark && mark < pause[1]; });
    }

 private:
    RuleProgress& progress_;
    uint64_t stored_ms_;
    const uint64_t start_ms_;
};

}  // namespace sandstore::feed

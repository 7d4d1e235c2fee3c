#include "actors/peers/majority_clock.h"

#include <algorithm>

#include "runtime/check.h"
#include "runtime/peer_table.h"
#include "runtime/planted.h"

namespace sandstore {

void MajorityClock::update(std::vector<int64_t> bases_us, size_t clocks, std::optional<int64_t> hearsay_us) {
    if (planted("own-clock-trusted")) return;
    // With more readings than clocks, two disjoint sets of them could each pass for a majority.
    SANDSTORE_CHECK(bases_us.size() <= clocks, "readings=", bases_us.size(), " clocks=", clocks);
    if (!confirmed_us_) confirmed_us_ = hearsay_us;
    const size_t majority = clocks / 2 + 1;
    if (bases_us.size() < majority) return;
    std::ranges::sort(bases_us);
    // A majority is at or after the first, and a majority at or before the second. So a minority of wrong clocks cannot
    // put the time outside the range of the right ones.
    const int64_t earliest_us = bases_us[bases_us.size() - majority];
    const int64_t latest_us = bases_us[majority - 1];
    SANDSTORE_CHECK(earliest_us <= latest_us, "earliest_us=", earliest_us, " latest_us=", latest_us);
    const auto possible =
        std::ranges::find_if(bases_us, [this](int64_t us) { return us + kClockToleranceUs >= floor_us_; });
    earliest_us_ = possible == bases_us.end() ? earliest_us : std::clamp(*possible, earliest_us, latest_us);
    // The first confirmation needs agreement. Otherwise one fast clock could end leases and expire data early.
    const bool majority_agrees = latest_us - earliest_us <= kClockToleranceUs;
    if (confirmed_us_ || majority_agrees)
        confirmed_us_ = std::clamp(confirmed_us_.value_or(earliest_us), earliest_us, latest_us);
}

}  // namespace sandstore

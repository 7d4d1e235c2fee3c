#include "actors/peers/majority_clock.h"

#include <algorithm>

#include "runtime/peer_table.h"
#include "runtime/planted.h"

namespace sandstore {

void MajorityClock::update(std::vector<int64_t> bases_us, size_t clocks, std::optional<int64_t> hearsay_us) {
    if (planted("own-clock-trusted")) return;
    if (!confirmed_us_) confirmed_us_ = hearsay_us;
    const size_t majority = clocks / 2 + 1;
    if (bases_us.size() < majority) return;
    std::ranges::sort(bases_us);
    const int64_t earliest_us = bases_us[bases_us.size() - majority];
    const int64_t latest_us = bases_us[majority - 1];
    const auto possible =
        std::ranges::find_if(bases_us, [this](int64_t us) { return us + kClockToleranceUs >= floor_us_; });
    earliest_us_ = possible == bases_us.end() ? earliest_us : std::clamp(*possible, earliest_us, latest_us);
    if (confirmed_us_ || latest_us - earliest_us <= kClockToleranceUs)
        confirmed_us_ = std::clamp(confirmed_us_.value_or(earliest_us), earliest_us, latest_us);
}

}  // namespace sandstore

#include "actors/state/range_load.h"

#include <algorithm>
#include <utility>

namespace sandstore {

namespace {

constexpr uint64_t kNoticedReadsMin = 1'000;  // Fewer in a period count as none.

}  // namespace

void RangeLoad::note(std::string_view key) {
    ++now_;
    sample(key);
}

bool RangeLoad::note_read(std::string_view key) {
    if (++reads_now_ < kNoticedReadsMin) return false;
    if (reads_now_ % kReadsPerChange == 0) sample(key);
    return true;
}

void RangeLoad::sample(std::string_view key) {
    if (noted_++ % kSampledOneIn != 0) return;
    const size_t place = noted_ / kSampledOneIn % kSampleMax;
    if (place >= sample_.size()) {
        sample_.emplace_back(key);
    } else {
        sample_[place] = key;
    }
}

void RangeLoad::end_period() {
    changes_ = std::exchange(now_, 0);
    reads_ = reads_now_ < kNoticedReadsMin ? 0 : reads_now_;
    reads_now_ = 0;
    busy_periods_ = changes_ + reads_ / kReadsPerChange > kBusyChanges ? busy_periods_ + 1 : 0;
    middle_ = busy_periods_ >= kBusyPeriods ? find_middle() : "";
}

void RangeLoad::begin_anew() {
    busy_periods_ = 0;
    noted_ = 0;
    sample_.clear();
    middle_.clear();
}

// The key nearest to the middle with at least a quarter of the work on either side.
std::string RangeLoad::find_middle() const {
    std::vector<std::string> keys = sample_;
    std::ranges::sort(keys);
    const size_t half = keys.size() / 2;
    for (size_t away = 0; away < keys.size() / 4; ++away) {
        for (const size_t at : {half - away, half + away}) {
            if (at > 0 && keys[at] != keys[at - 1]) return keys[at];
        }
    }
    return "";
}

}  // namespace sandstore

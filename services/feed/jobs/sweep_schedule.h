// When to read a rule's pending deletes again. A sweep reads them all, so it waits until it has work for a fixed share
// of them, or for a time that grows with their number. That can only delay a delete. Times are by the rule's clock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

namespace sandstore::feed {

class SweepSchedule {
 public:
    explicit SweepSchedule(uint64_t delay_us) : step_us_(delay_us / kStepsPerDelay + 1) {}

    void request() { last_.is_requested = true; }
    void note_change() { ++last_.changes; }  // A row was added or removed.

    // A sweep reports the rows that it leaves waiting. One that does not end is repeated.
    void begin() { last_ = {}; }
    void note_unordered(uint64_t noted_us) {
        ++last_.unordered;
        last_.first_unordered_us = std::min(last_.first_unordered_us, noted_us);
    }
    void note_due(uint64_t due_us) { ++last_.due[(due_us / step_us_ + 1) * step_us_]; }
    void end(uint64_t now_us) { last_.ended_us = now_us; }

    bool has_unordered() const { return last_.unordered != 0; }
    // `arrived_us`: the sweep could order the rows from before this time.
    uint64_t next_us(uint64_t rows, bool may_delete, uint64_t arrived_us) const {
        uint64_t work = last_.changes + (arrived_us > last_.first_unordered_us ? last_.unordered : 0);
        if (!last_.ended_us || last_.is_requested || rows <= kFewRows || work * kRowsPerWork >= rows) return 0;
        const uint64_t latest_us = *last_.ended_us + rows * kPausePerRowUs;
        for (const auto& [due_us, count] : last_.due) {
            work += count;
            if (may_delete && work * kRowsPerWork >= rows) return std::min(due_us, latest_us);
        }
        return latest_us;
    }

 private:
    static constexpr uint64_t kFewRows = 16;
    static constexpr uint64_t kRowsPerWork = 8;
    static constexpr uint64_t kPausePerRowUs = 50'000;
    static constexpr uint64_t kStepsPerDelay = 64;

    struct SinceSweep {
        std::optional<uint64_t> ended_us;
        bool is_requested = false;
        uint64_t changes = 0;
        uint64_t unordered = 0;
        uint64_t first_unordered_us = UINT64_MAX;
        std::map<uint64_t, uint64_t> due;  // Numbers of rows, by their times in steps.
    };

    const uint64_t step_us_;
    SinceSweep last_;
};

}  // namespace sandstore::feed

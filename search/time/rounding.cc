#include "search/time/rounding.h"

#include <bit>

namespace sandstore::search {
namespace {

// More than any two offsets of one zone differ.
constexpr int64_t kOffsetChangeMaxMs = 2 * kMillisPerDay;

}  // namespace

DateRounding::DateRounding(CalendarUnit unit, const TimeZone& zone, int64_t offset_ms)
    : is_calendar_(true), unit_(unit), length_ms_(shortest_length_ms(unit)), zone_(zone), offset_ms_(offset_ms) {}

DateRounding::DateRounding(int64_t interval_ms, const TimeZone& zone, int64_t offset_ms)
    : length_ms_(interval_ms), zone_(zone), offset_ms_(offset_ms) {}

int64_t DateRounding::local_floor(int64_t local_ms) const {
    return is_calendar_ ? truncate_to_unit(local_ms, unit_) : local_ms - remainder_down(local_ms, length_ms_);
}

int64_t DateRounding::local_next(int64_t floor_ms) const {
    return is_calendar_ ? add_units(floor_ms, unit_, 1) : floor_ms + length_ms_;
}

// The key for a local boundary that lies before the start of `period`.
int64_t DateRounding::key_before_period(int64_t floor_ms, TimeZone::Period period) const {
    const int64_t latest_ms = floor_ms - period.offset_ms + kOffsetChangeMaxMs;
    if (latest_ms < period.begin_ms) period = zone_.period(latest_ms);
    while (floor_ms - period.offset_ms < period.begin_ms) {
        const TimeZone::Period before = zone_.period(period.begin_ms - 1);
        const int64_t last_local_ms = period.begin_ms - 1 + before.offset_ms;
        // If the change skips the boundary, a fixed interval starts at the change, and an hour joins the one before.
        if (floor_ms > last_local_ms && !is_calendar_) return period.begin_ms;
        floor_ms = local_floor(last_local_ms);
        period = before;
    }
    return floor_ms - period.offset_ms;
}

DateRounding::Stretch DateRounding::stretch(int64_t time_ms) const {
    time_ms = clamp_to_calendar(time_ms) - offset_ms_;
    const TimeZone::Period period = zone_.period(time_ms);
    const int64_t floor_ms = local_floor(time_ms + period.offset_ms);
    int64_t key_ms = floor_ms - period.offset_ms;
    const int64_t begin_ms = std::max(key_ms, period.begin_ms);
    const int64_t end_ms = std::min(local_next(floor_ms) - period.offset_ms, period.end_ms);
    if (is_calendar_ && unit_ >= CalendarUnit::kDay) {
        // A day starts at its first midnight, or at the change if that skips midnight.
        key_ms = zone_.to_utc(floor_ms);
        if (zone_.to_local(key_ms) != floor_ms) key_ms = zone_.period(key_ms).begin_ms;
    } else if (key_ms < period.begin_ms) {
        key_ms = key_before_period(floor_ms, period);
    }
    return {key_ms + offset_ms_, begin_ms + offset_ms_, end_ms + offset_ms_};
}

int64_t DateRounding::next(int64_t key_ms) const {
    for (int64_t time_ms = std::max(key_ms, -kCalendarRangeMs); time_ms <= kCalendarRangeMs;) {
        const Stretch at = stretch(time_ms);
        if (at.key_ms > key_ms) return at.key_ms;
        // A long bucket may span many changes of the offset, which need no visit.
        time_ms = std::max(at.end_ms, key_ms + length_ms_ - kOffsetChangeMaxMs);
    }
    return INT64_MAX;
}

BatchRounding::BatchRounding(const DateRounding& rounding)
    : rounding_(rounding), shift_(static_cast<int>(std::bit_width(static_cast<uint64_t>(rounding.length_ms_))) - 1) {
    static_assert(std::has_single_bit(kCells));
    if (!rounding.zone_.is_fixed() || (rounding.is_calendar_ && rounding.unit_ > CalendarUnit::kWeek)) {
        cells_.resize(kCells);
    }
}

void BatchRounding::round(std::span<int64_t> times_ms) {
    if (cells_.empty()) {
        const int64_t origin_ms = rounding_.round(0);
        const int64_t length_ms = rounding_.length_ms_;
        for (int64_t& time_ms : times_ms) {
            time_ms = origin_ms + divide_down(clamp_to_calendar(time_ms) - origin_ms, length_ms) * length_ms;
        }
        return;
    }
    for (int64_t& time_ms : times_ms) {
        time_ms = clamp_to_calendar(time_ms);
        const int64_t number = time_ms >> shift_;
        Cell& cell = cells_[static_cast<uint64_t>(number) % kCells];
        if (cell.number != number) {
            const DateRounding::Stretch first = rounding_.stretch(number << shift_);
            const DateRounding::Stretch second = rounding_.stretch(first.end_ms);
            cell = {number, first.end_ms, second.end_ms, {first.key_ms, second.key_ms}};
        }
        time_ms = time_ms < cell.end_ms ? cell.keys_ms[time_ms >= cell.split_ms ? 1 : 0] : rounding_.round(time_ms);
    }
}

}  // namespace sandstore::search

#include "search/time/time_zone.h"

#include <zstd.h>

#include <charconv>
#include <cstdlib>
#include <map>

#include "runtime/check.h"
#include "runtime/thread_mutex.h"
#include "search/base/error.h"
#include "search/time/calendar.h"
#include "search/time/tzif.h"

// A zstd frame, and its sizes after and before decompression. For each zone it has a line with the length of its TZif
// data and its names, each followed by a space, and then that data.
extern "C" const char sandstore_time_zones[];
extern "C" const uint32_t sandstore_time_zone_bytes[2];

namespace sandstore::search {

struct TimeZone::Rules {
    std::string name;
    std::vector<ZoneSpan> spans;
};

namespace {

// The calendar repeats after 400 years, so a zone lists one such cycle of its last rule, and later times are shifted.
constexpr int64_t kZoneCycleBeginMs = 4'102'444'800'000;  // 2100-01-01, after the last irregular transition.
constexpr int64_t kZoneLastListedYear = 2501;
constexpr int64_t kZoneCycleMs = 146'097 * kMillisPerDay;
constexpr int64_t kZoneOffsetMaxMs = 18 * kMillisPerHour;
constexpr size_t kZoneNameBytesMax = 64;

std::string decompress_zones() {
    std::string zones(sandstore_time_zone_bytes[0], '\0');
    const size_t frame_bytes = ZSTD_findFrameCompressedSize(sandstore_time_zones, sandstore_time_zone_bytes[1]);
    SANDSTORE_CHECK(!ZSTD_isError(frame_bytes), "the embedded time zones are damaged");
    const size_t bytes = ZSTD_decompress(zones.data(), zones.size(), sandstore_time_zones, frame_bytes);
    SANDSTORE_CHECK(bytes == zones.size(), "the embedded time zones have ", bytes, " bytes");
    return zones;
}

// Empty if there is no such zone.
std::string_view embedded_zone(std::string_view name) {
    if (name.size() > kZoneNameBytesMax || name.find(' ') != std::string_view::npos) return {};
    static const std::string& zones = *new std::string(decompress_zones());
    const std::string wanted = str_cat(' ', name, ' ');
    for (std::string_view rest = zones; !rest.empty();) {
        const std::string_view line = rest.substr(0, rest.find('\n'));
        size_t length = 0;
        std::from_chars(line.data(), line.data() + line.size(), length);
        rest.remove_prefix(line.size() + 1);
        if (line.find(wanted) != std::string_view::npos) return rest.substr(0, length);
        rest.remove_prefix(length);
    }
    return {};
}

// +h, +hh, +hh:mm, +hhmm, +hh:mm:ss or +hhmmss.
std::optional<int64_t> parse_zone_offset(std::string_view text) {
    if (text.size() < 2 || (text[0] != '+' && text[0] != '-')) return std::nullopt;
    const bool has_colons = text.size() > 3 && text[3] == ':';
    const size_t width = text.size() == 2 ? 1 : 2;
    int64_t offset_ms = 0;
    size_t at = 1;
    for (int64_t unit_ms = kMillisPerHour; at < text.size(); unit_ms /= 60) {
        if (at > 1 && has_colons) {
            if (text[at] != ':') return std::nullopt;
            ++at;
        }
        if (unit_ms < kMillisPerSecond || at + width > text.size()) return std::nullopt;
        int64_t value = 0;
        for (const size_t end = at + width; at < end; ++at) {
            if (text[at] < '0' || text[at] > '9') return std::nullopt;
            value = value * 10 + (text[at] - '0');
        }
        if (value > 59) return std::nullopt;
        offset_ms += value * unit_ms;
    }
    if (offset_ms > kZoneOffsetMaxMs) return std::nullopt;
    return text[0] == '-' ? -offset_ms : offset_ms;
}

struct ZonePosition {
    size_t index;      // Of the span.
    int64_t shift_ms;  // Whole cycles that were subtracted.
};

ZonePosition locate_in_zone(const std::vector<ZoneSpan>& spans, int64_t utc_ms) {
    int64_t shift_ms = 0;
    if (spans.back().begin_ms > kZoneCycleBeginMs + kZoneCycleMs && utc_ms >= kZoneCycleBeginMs + kZoneCycleMs) {
        shift_ms = (std::min(utc_ms, 3 * kCalendarRangeMs) - kZoneCycleBeginMs) / kZoneCycleMs * kZoneCycleMs;
    }
    const auto next = std::ranges::upper_bound(spans, utc_ms - shift_ms, {}, &ZoneSpan::begin_ms);
    return {static_cast<size_t>(next - spans.begin()) - 1, shift_ms};
}

}  // namespace

TimeZone TimeZone::of_offset(int64_t offset_ms) {
    TimeZone zone;
    zone.offset_ms_ = offset_ms;
    return zone;
}

std::optional<TimeZone> TimeZone::find(std::string_view name) {
    if (name == "Z") return TimeZone();
    if (const auto offset_ms = parse_zone_offset(name)) return of_offset(*offset_ms);
    for (const std::string_view prefix : {"UTC", "GMT", "UT"}) {
        if (name == prefix) return TimeZone();
        if (!name.starts_with(prefix)) continue;
        if (const auto offset_ms = parse_zone_offset(name.substr(prefix.size()))) return of_offset(*offset_ms);
    }

    // Only names of the database enter the cache, which bounds it.
    struct Loaded {
        ThreadMutex mutex;
        std::map<std::string, Rules, std::less<>> zones GUARDED_BY(mutex);
    };
    static Loaded* const loaded = new Loaded;  // Threads may outlive static objects.
    const MutexLock lock(loaded->mutex);
    auto found = loaded->zones.find(name);
    if (found == loaded->zones.end()) {
        const std::string_view data = embedded_zone(name);
        if (data.empty()) return std::nullopt;
        found = loaded->zones.emplace(name, Rules{std::string(name), read_tzif(data, kZoneLastListedYear)}).first;
    }
    TimeZone zone;
    zone.rules_ = &found->second;
    return zone;
}

TimeZone TimeZone::parse(std::string_view name) {
    if (const auto zone = find(name)) return *zone;
    if (name.starts_with('+') || name.starts_with('-')) {
        illegal_argument("Invalid ID for ZoneOffset, invalid format: ", name);
    }
    illegal_argument("Unknown time-zone ID: ", name);
}

std::string TimeZone::name() const {
    if (!is_fixed()) return rules_->name;
    if (offset_ms_ == 0) return "Z";
    const int seconds = static_cast<int>(std::abs(offset_ms_) / kMillisPerSecond);
    std::string text = str_format("%c%02d:%02d", offset_ms_ < 0 ? '-' : '+', seconds / 3600, seconds / 60 % 60);
    if (seconds % 60 != 0) text += str_format(":%02d", seconds % 60);
    return text;
}

TimeZone::Period TimeZone::period(int64_t utc_ms) const {
    if (is_fixed()) return {INT64_MIN, INT64_MAX, offset_ms_};
    const std::vector<ZoneSpan>& spans = rules_->spans;
    const auto [index, shift_ms] = locate_in_zone(spans, utc_ms);
    const int64_t end_ms = index + 1 < spans.size() ? spans[index + 1].begin_ms + shift_ms : INT64_MAX;
    return {spans[index].begin_ms + shift_ms, end_ms, spans[index].offset_ms};
}

std::string TimeZone::abbreviation(int64_t utc_ms) const {
    if (is_fixed()) return name();
    return std::string(rules_->spans[locate_in_zone(rules_->spans, utc_ms).index].abbreviation);
}

int64_t TimeZone::to_utc(int64_t local_ms, std::optional<int64_t> preferred_offset_ms) const {
    if (is_fixed()) return local_ms - offset_ms_;
    if (preferred_offset_ms && offset_ms(local_ms - *preferred_offset_ms) == *preferred_offset_ms) {
        return local_ms - *preferred_offset_ms;
    }
    // Takes the first period that shows this local time, or else the one that ends in the gap.
    Period current = period(local_ms - kZoneOffsetMaxMs);
    while (current.end_ms != INT64_MAX && local_ms - current.offset_ms >= current.end_ms) {
        const Period next = period(current.end_ms);
        if (local_ms - next.offset_ms < next.begin_ms) break;
        current = next;
    }
    return local_ms - current.offset_ms;
}

}  // namespace sandstore::search

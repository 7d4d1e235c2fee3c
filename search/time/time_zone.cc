#include "search/time/time_zone.h"

#include <cctz/time_zone.h>
#include <cctz/zone_info_source.h>

#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>

#include "search/base/error.h"
#include "search/time/calendar.h"

// From scripts/cmake/time-zones.cmake. For each zone: its names, each between spaces, and a zero byte; a 32-bit length;
// and that many bytes of TZif data. A zero byte ends the list.
extern "C" const char sandstore_time_zones[];

namespace sandstore::search {

struct TimeZone::Rules {
    std::string name;
    cctz::time_zone zone;
    bool changes_forever = false;  // The zone still has daylight saving time.
};

namespace {

// cctz lists transitions for 400 years after 2037. The calendar repeats after 400 years, so later times are shifted.
constexpr int64_t kZoneCycleBeginMs = 2'051'222'400'000;  // 2035-01-01
constexpr int64_t kZoneCycleMs = 146'097 * kMillisPerDay;
constexpr int64_t kZoneOffsetMaxMs = 18 * kMillisPerHour;
constexpr size_t kZoneNameBytesMax = 64;

// Empty if there is no such zone.
std::string_view embedded_zone(std::string_view name) {
    if (name.size() > kZoneNameBytesMax || name.find(' ') != std::string_view::npos) return {};
    const std::string wanted = str_cat(' ', name, ' ');
    for (const char* at = sandstore_time_zones; *at != 0;) {
        const std::string_view names(at);
        uint32_t length = 0;
        std::memcpy(&length, at + names.size() + 1, sizeof(length));
        at += names.size() + 1 + sizeof(length);
        if (names.find(wanted) != std::string_view::npos) return {at, length};
        at += length;
    }
    return {};
}

class EmbeddedZoneSource : public cctz::ZoneInfoSource {
 public:
    explicit EmbeddedZoneSource(std::string_view bytes) : rest_(bytes) {}

    size_t Read(void* out, size_t size) override {
        size = rest_.copy(static_cast<char*>(out), size);
        rest_.remove_prefix(size);
        return size;
    }
    int Skip(size_t size) override {
        rest_.remove_prefix(std::min(size, rest_.size()));
        return 0;
    }

 private:
    std::string_view rest_;
};

std::unique_ptr<cctz::ZoneInfoSource> open_embedded_zone(
    const std::string& name, const std::function<std::unique_ptr<cctz::ZoneInfoSource>(const std::string&)>&) {
    const std::string_view bytes = embedded_zone(name);
    if (bytes.empty()) return nullptr;
    return std::make_unique<EmbeddedZoneSource>(bytes);
}

// +h, +hh, +hh:mm, +hhmm, +hh:mm:ss or +hhmmss.
std::optional<int64_t> parse_zone_offset(std::string_view text) {
    if (text.size() < 2 || (text[0] != '+' && text[0] != '-')) return std::nullopt;
    const bool has_colons = text.size() > 3 && text[3] == ':';
    const size_t width = text.size() == 2 ? 1 : 2;
    int64_t offset_ms = 0;
    size_t at = 1;
    for (int64_t unit_ms = kMillisPerHour; at < text.size(); unit_ms /= 60) {
        if (at > 1 && has_colons && text[at++] != ':') return std::nullopt;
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

cctz::time_point<cctz::seconds> zone_instant(int64_t utc_ms) {
    return cctz::time_point<cctz::seconds>(cctz::seconds(divide_down(utc_ms, kMillisPerSecond)));
}

int64_t transition_ms(const cctz::time_zone& zone, const cctz::time_zone::civil_transition& transition) {
    return zone.lookup(transition.to).trans.time_since_epoch().count() * kMillisPerSecond;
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
    static std::mutex mutex;
    static auto& loaded = *new std::map<std::string, Rules, std::less<>>();
    const std::lock_guard lock(mutex);
    auto found = loaded.find(name);
    if (found == loaded.end()) {
        Rules rules;
        rules.name = name;
        cctz_extension::zone_info_source_factory = open_embedded_zone;
        if (embedded_zone(name).empty() || !cctz::load_time_zone(rules.name, &rules.zone)) return std::nullopt;
        cctz::time_zone::civil_transition transition;
        rules.changes_forever =
            rules.zone.next_transition(zone_instant(kZoneCycleBeginMs + kZoneCycleMs / 2), &transition);
        found = loaded.emplace(name, std::move(rules)).first;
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
    Period period = {INT64_MIN, INT64_MAX, offset_ms_};
    if (is_fixed()) return period;
    int64_t shift_ms = 0;
    if (rules_->changes_forever && utc_ms >= kZoneCycleBeginMs + kZoneCycleMs) {
        shift_ms = (std::min(utc_ms, 3 * kCalendarRangeMs) - kZoneCycleBeginMs) / kZoneCycleMs * kZoneCycleMs;
    }
    const cctz::time_zone& zone = rules_->zone;
    const auto instant = zone_instant(utc_ms - shift_ms);
    period.offset_ms = zone.lookup(instant).offset * kMillisPerSecond;
    cctz::time_zone::civil_transition transition;
    if (zone.prev_transition(instant + cctz::seconds(1), &transition)) {
        period.begin_ms = transition_ms(zone, transition) + shift_ms;
    }
    if (zone.next_transition(instant, &transition)) period.end_ms = transition_ms(zone, transition) + shift_ms;
    return period;
}

std::string TimeZone::abbreviation(int64_t utc_ms) const {
    return is_fixed() ? name() : rules_->zone.lookup(zone_instant(utc_ms)).abbr;
}

int64_t TimeZone::to_utc(int64_t local_ms, std::optional<int64_t> preferred_offset_ms) const {
    if (is_fixed()) return local_ms - offset_ms_;
    if (preferred_offset_ms && offset_ms(local_ms - *preferred_offset_ms) == *preferred_offset_ms) {
        return local_ms - *preferred_offset_ms;
    }
    const auto found = rules_->zone.lookup(cctz::civil_second(1970) + divide_down(local_ms, kMillisPerSecond));
    return found.pre.time_since_epoch().count() * kMillisPerSecond + remainder_down(local_ms, kMillisPerSecond);
}

}  // namespace sandstore::search

#include "apps/s3/rewind_time.h"

#include <algorithm>
#include <ctime>
#include <optional>
#include <set>
#include <stdexcept>
#include <tuple>

#include "apps/terminal/units.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

// Each function consumes what it recognizes.
class TimeText {
 public:
    explicit TimeText(std::string_view text) : text_(text), rest_(text) {}

    bool is_done() const { return rest_.empty(); }
    bool take(std::string_view word) {
        const bool is_next = rest_.starts_with(word);
        if (is_next) rest_.remove_prefix(word.size());
        return is_next;
    }
    int number(size_t digits, uint64_t most) {
        const std::optional<uint64_t> value = whole_number(rest_.substr(0, digits));
        if (rest_.size() < digits || !value || *value > most) refuse();
        rest_.remove_prefix(digits);
        return static_cast<int>(*value);
    }
    int number_after(std::string_view separator, uint64_t most) {
        if (!take(separator)) refuse();
        return number(2, most);
    }
    uint64_t fraction_us() {
        uint64_t fraction = 0;
        uint64_t unit = kSecondUs;
        do {
            unit /= 10;
            fraction += unit * static_cast<uint64_t>(number(1, 9));
        } while (!is_done() && rest_[0] >= '0' && rest_[0] <= '9');
        return fraction;
    }
    // Seconds east of UTC. Nothing: the text has no zone.
    std::optional<int> zone() {
        take(" ");
        if (is_done()) return std::nullopt;
        if (take("Z") || take("z") || take("UTC") || take("GMT")) return 0;
        const int sign = take("-") ? -1 : 1;
        if (sign == 1 && !take("+")) refuse();
        const int hours = number(2, 23);
        const bool has_minutes = take(":") || !is_done();
        return sign * 60 * (60 * hours + (has_minutes ? number(2, 59) : 0));
    }
    [[noreturn]] void refuse() const {
        throw std::invalid_argument(
            str_cat("bad --to \"", one_line(text_),
                    "\": expected a local time such as '2026-01-31 14:00', a time with a zone such as "
                    "2026-01-31T13:00:00Z, or a duration such as 90m"));
    }

 private:
    std::string_view text_;
    std::string_view rest_;
};

bool is_same_calendar_time(const tm& one, const tm& other) {
    return std::tie(one.tm_year, one.tm_mon, one.tm_mday, one.tm_hour, one.tm_min, one.tm_sec) ==
           std::tie(other.tm_year, other.tm_mon, other.tm_mday, other.tm_hour, other.tm_min, other.tm_sec);
}

// Tries the zone's offsets of the day before and the day after, one of which applies.
time_t unique_local_time(const tm& wanted, time_t as_utc, std::string_view text) {
    constexpr time_t kDayS = 86'400;
    ::tzset();
    std::set<time_t> found;
    for (const time_t nearby : {as_utc - kDayS, as_utc + kDayS}) {
        tm local{};
        ::localtime_r(&nearby, &local);
        const time_t candidate = as_utc - local.tm_gmtoff;
        if (is_same_calendar_time(*::localtime_r(&candidate, &local), wanted)) found.insert(candidate);
    }
    if (found.size() == 1) return *found.begin();
    throw std::invalid_argument(str_cat("the local time ", text, found.empty() ? " does not exist" : " occurs twice",
                                        ", because the clocks were changed; add the offset from UTC, such as +01:00"));
}

}  // namespace

uint64_t parse_rewind_time(std::string_view text, uint64_t now_us) {
    text = trimmed(text);
    // A number alone could be meant as seconds since 1970, or as a date.
    const bool has_unit = !text.empty() && text.back() >= 'a' && text.back() <= 'z';
    if (const auto ago_us = has_unit ? parse_duration_us(text) : std::nullopt)
        return now_us - std::min(now_us, *ago_us);
    TimeText in(text);
    tm wanted{};
    wanted.tm_year = in.number(4, 9999) - 1900;
    wanted.tm_mon = in.number_after("-", 12) - 1;
    wanted.tm_mday = in.number_after("-", 31);
    uint64_t fraction_us = 0;
    std::optional<int> offset_s;
    if (in.take("T") || in.take("t") || in.take(" ")) {
        wanted.tm_hour = in.number(2, 23);
        wanted.tm_min = in.number_after(":", 59);
        if (in.take(":")) {
            wanted.tm_sec = in.number(2, 59);
            if (in.take(".") || in.take(",")) fraction_us = in.fraction_us();
        }
        offset_s = in.zone();
    }
    tm normalized = wanted;
    const time_t as_utc = ::timegm(&normalized);
    if (!in.is_done() || !is_same_calendar_time(normalized, wanted)) in.refuse();
    const time_t seconds = offset_s ? as_utc - *offset_s : unique_local_time(wanted, as_utc, text);
    if (seconds < 0) in.refuse();
    return static_cast<uint64_t>(seconds) * kSecondUs + fraction_us;
}

std::string rewind_time_text(uint64_t time_us) {
    std::string text = xml_time(time_us);
    text.resize(text.find('.'));
    if (time_us % kSecondUs != 0) text += str_format(".%06u", static_cast<unsigned>(time_us % kSecondUs));
    return text + "Z";
}

}  // namespace sandstore::s3

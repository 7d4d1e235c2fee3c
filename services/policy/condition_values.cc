#include "services/policy/condition_values.h"

#include <algorithm>
#include <charconv>
#include <vector>

namespace sandstore {

namespace {

constexpr size_t kWholeDigitsMax = 18;
constexpr size_t kFractionDigitsMax = 9;
constexpr int64_t kSecondUs = 1'000'000;
constexpr int64_t kDayUs = 86'400 * kSecondUs;
constexpr size_t kV4Bytes = 4;
constexpr size_t kV6Bytes = 16;

// Nothing but digits of the base, `digits_max` at most.
std::optional<int64_t> parse_digits(std::string_view text, size_t digits_max, int base = 10) {
    int64_t value = 0;
    if (text.empty() || text.size() > digits_max || text[0] == '-') return std::nullopt;
    const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), value, base);
    if (problem != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return value;
}

// Takes `digits` digits off the text, and the mark before them if there is to be one.
std::optional<int64_t> take(std::string_view* text, std::string_view mark, size_t digits) {
    if (!text->starts_with(mark)) return std::nullopt;
    const std::optional<int64_t> value = parse_digits(text->substr(mark.size(), digits), digits);
    if (!value || text->size() < mark.size() + digits) return std::nullopt;
    text->remove_prefix(mark.size() + digits);
    return value;
}

// ".25" as 250'000'000. Takes it off the text; 0 without one.
std::optional<int32_t> take_fraction(std::string_view* text) {
    if (!text->starts_with('.')) return 0;
    text->remove_prefix(1);
    const size_t size = std::min(text->find_first_not_of("0123456789"), text->size());
    const std::optional<int64_t> digits = parse_digits(text->substr(0, size), kFractionDigitsMax);
    if (!digits) return std::nullopt;
    text->remove_prefix(size);
    int64_t billionths = *digits;
    for (size_t i = size; i < kFractionDigitsMax; ++i) billionths *= 10;
    return static_cast<int32_t>(billionths);
}

int64_t days_in_month(int64_t year, int64_t month) {
    if (month == 2) return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28;
    return month == 4 || month == 6 || month == 9 || month == 11 ? 30 : 31;
}

int64_t days_since_1970(int64_t year, int64_t month, int64_t day) {
    const int64_t before = year - 1;  // Years that are over since the year 1.
    int64_t days = before * 365 + before / 4 - before / 100 + before / 400 - 719'162;
    for (int64_t i = 1; i < month; ++i) days += days_in_month(year, i);
    return days + day - 1;
}

// "Z", "+02:00" or nothing, to the end of the text, in minutes.
std::optional<int64_t> parse_zone(std::string_view text) {
    if (text.empty() || text == "Z") return 0;
    const int64_t sign = text[0] == '-' ? -1 : 1;
    if (text[0] != '-' && text[0] != '+') return std::nullopt;
    text.remove_prefix(1);
    const std::optional<int64_t> hours = take(&text, "", 2);
    const std::optional<int64_t> minutes = take(&text, ":", 2);
    if (!hours || !minutes || *hours > 23 || *minutes > 59 || !text.empty()) return std::nullopt;
    return sign * (*hours * 60 + *minutes);
}

// What stands behind the date, from its T on, in microseconds.
std::optional<int64_t> parse_time(std::string_view text) {
    const std::optional<int64_t> hour = take(&text, "T", 2);
    const std::optional<int64_t> minute = take(&text, ":", 2);
    if (!hour || !minute || *hour > 23 || *minute > 59) return std::nullopt;
    int64_t us = (*hour * 60 + *minute) * 60 * kSecondUs;
    if (text.starts_with(':')) {
        const std::optional<int64_t> second = take(&text, ":", 2);
        if (!second || *second > 59) return std::nullopt;
        const std::optional<int32_t> fraction = take_fraction(&text);
        if (!fraction) return std::nullopt;
        us += *second * kSecondUs + *fraction / 1000;
    }
    const std::optional<int64_t> zone_minutes = parse_zone(text);
    if (!zone_minutes) return std::nullopt;
    return us - *zone_minutes * 60 * kSecondUs;
}

bool append_v4(std::string_view text, std::vector<uint8_t>* bytes) {
    for (size_t i = 0; i < kV4Bytes; ++i) {
        const size_t size = i + 1 < kV4Bytes ? text.find('.') : text.size();
        if (size == std::string_view::npos) return false;
        const std::optional<int64_t> number = parse_digits(text.substr(0, size), 3);
        // Some programs read 010 as 8: nobody should have to know which.
        if (!number || *number > 255 || (size > 1 && text[0] == '0')) return false;
        bytes->push_back(static_cast<uint8_t>(*number));
        text.remove_prefix(std::min(size + 1, text.size()));
    }
    return true;
}

// "2001:db8:1", the last of which may be an IPv4 address.
bool append_groups(std::string_view text, std::vector<uint8_t>* bytes) {
    while (!text.empty()) {
        const size_t size = std::min(text.find(':'), text.size());
        const std::string_view group = text.substr(0, size);
        if (size == text.size() && group.find('.') != std::string_view::npos) return append_v4(group, bytes);
        const std::optional<int64_t> number = parse_digits(group, 4, 16);
        if (!number || size + 1 == text.size()) return false;  // A colon at the end.
        bytes->push_back(static_cast<uint8_t>(*number >> 8));
        bytes->push_back(static_cast<uint8_t>(*number & 0xff));
        text.remove_prefix(std::min(size + 1, text.size()));
    }
    return true;
}

bool append_v6(std::string_view text, std::vector<uint8_t>* bytes) {
    const size_t gap = text.find("::");
    if (gap == std::string_view::npos) return append_groups(text, bytes) && bytes->size() == kV6Bytes;
    std::vector<uint8_t> behind;
    const std::string_view before_gap = text.substr(0, gap);
    if (before_gap.find('.') != std::string_view::npos || !append_groups(before_gap, bytes)) return false;
    if (!append_groups(text.substr(gap + 2), &behind)) return false;
    if (bytes->size() + behind.size() > kV6Bytes - 2) return false;
    bytes->resize(kV6Bytes - behind.size());
    bytes->insert(bytes->end(), behind.begin(), behind.end());
    return true;
}

}  // namespace

std::optional<Quantity> parse_number(std::string_view text) {
    const bool is_negative = text.starts_with('-');
    if (is_negative) text.remove_prefix(1);
    const size_t size = std::min(text.find('.'), text.size());
    const std::optional<int64_t> whole = parse_digits(text.substr(0, size), kWholeDigitsMax);
    if (!whole) return std::nullopt;
    text.remove_prefix(size);
    const std::optional<int32_t> fraction = take_fraction(&text);
    if (!fraction || !text.empty()) return std::nullopt;
    return is_negative ? Quantity{-*whole, -*fraction} : Quantity{*whole, *fraction};
}

std::optional<Quantity> parse_moment(std::string_view text) {
    constexpr size_t kSecondsDigitsMax = 12;
    if (const std::optional<int64_t> seconds = parse_digits(text, kSecondsDigitsMax)) {
        return Quantity{*seconds * kSecondUs, 0};
    }
    const std::optional<int64_t> year = take(&text, "", 4);
    const std::optional<int64_t> month = take(&text, "-", 2);
    if (!year || !month || *year < 1 || *month < 1 || *month > 12) return std::nullopt;
    std::optional<int64_t> day = 1;
    std::optional<int64_t> us = 0;
    if (!text.empty()) day = take(&text, "-", 2);
    if (!day || *day < 1 || *day > days_in_month(*year, *month)) return std::nullopt;
    if (!text.empty()) us = parse_time(text);
    if (!us) return std::nullopt;
    return Quantity{days_since_1970(*year, *month, *day) * kDayUs + *us, 0};
}

std::optional<AddressRange> AddressRange::parse(std::string_view text) {
    const size_t slash = std::min(text.find('/'), text.size());
    const std::string_view address = text.substr(0, slash);
    std::vector<uint8_t> bytes;
    AddressRange range;
    range.is_v4_ = address.find(':') == std::string_view::npos;
    if (!(range.is_v4_ ? append_v4(address, &bytes) : append_v6(address, &bytes))) return std::nullopt;
    std::ranges::copy(bytes, range.bytes_.begin());
    const size_t bits_max = bytes.size() * 8;
    range.bits_ = static_cast<uint8_t>(bits_max);
    if (slash < text.size()) {
        const std::optional<int64_t> bits = parse_digits(text.substr(slash + 1), 3);
        if (!bits || *bits > static_cast<int64_t>(bits_max)) return std::nullopt;
        range.bits_ = static_cast<uint8_t>(*bits);
    }
    constexpr std::array<uint8_t, 12> kV4InV6 = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    constexpr uint8_t kV4InV6Bits = kV4InV6.size() * 8;
    if (!range.is_v4_ && range.bits_ >= kV4InV6Bits && std::equal(kV4InV6.begin(), kV4InV6.end(), bytes.begin())) {
        range.is_v4_ = true;
        range.bits_ -= kV4InV6Bits;
        std::copy_n(bytes.begin() + kV4InV6.size(), kV4Bytes, range.bytes_.begin());
    }
    return range;
}

bool AddressRange::contains(const AddressRange& other) const {
    if (is_v4_ != other.is_v4_ || other.bits_ < bits_) return false;
    const size_t whole = bits_ / 8;
    if (!std::equal(bytes_.begin(), bytes_.begin() + whole, other.bytes_.begin())) return false;
    const unsigned rest = bits_ % 8;
    return rest == 0 || (bytes_[whole] ^ other.bytes_[whole]) >> (8 - rest) == 0;
}

}  // namespace sandstore

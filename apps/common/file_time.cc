#include "apps/common/file_time.h"

#include <algorithm>
#include <charconv>

#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int64_t kMicrosecondsPerSecond = 1'000'000;

// The arithmetic is unsigned, so the earliest time wraps around instead of overflowing.
FileTime negated(FileTime time) {
    const uint64_t borrowed = time.rest_ns == 0 ? 0 : 1;
    return {static_cast<int64_t>(0 - static_cast<uint64_t>(time.us) - borrowed), (1'000 - time.rest_ns) % 1'000};
}

uint64_t decimal_or_zero(std::string_view text) {
    uint64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    return error == std::errc() && end == text.data() + text.size() ? value : 0;
}

}  // namespace

FileTime file_time_of(const timespec& time) {
    constexpr int64_t kSecondsMax = INT64_MAX / kMicrosecondsPerSecond - 1;
    const int64_t seconds = std::clamp<int64_t>(time.tv_sec, -kSecondsMax, kSecondsMax);
    return {seconds * kMicrosecondsPerSecond + time.tv_nsec / 1'000, static_cast<uint32_t>(time.tv_nsec % 1'000)};
}

timespec to_timespec(FileTime time) {
    const int64_t remainder_us = time.us % kMicrosecondsPerSecond;
    const int64_t borrowed = remainder_us < 0 ? 1 : 0;
    return {time.us / kMicrosecondsPerSecond - borrowed,
            (remainder_us + borrowed * kMicrosecondsPerSecond) * 1'000 + time.rest_ns};
}

std::string to_decimal(FileTime time) {
    const FileTime magnitude = time.us < 0 ? negated(time) : time;
    const auto us = static_cast<uint64_t>(magnitude.us);
    return str_cat(time.us < 0 ? "-" : "", us / kMicrosecondsPerSecond,
                   str_format(".%06u", static_cast<unsigned>(us % kMicrosecondsPerSecond)),
                   magnitude.rest_ns == 0 ? std::string() : str_format("%03u", magnitude.rest_ns));
}

FileTime file_time_of_decimal(std::string_view text) {
    const bool is_negative = text.starts_with('-');
    if (is_negative) text.remove_prefix(1);
    const size_t dot = std::min(text.find('.'), text.size());
    std::string fraction(text.substr(std::min(dot + 1, text.size())));
    fraction.resize(9, '0');
    const uint64_t fraction_ns = decimal_or_zero(fraction);
    const uint64_t us = decimal_or_zero(text.substr(0, dot)) * kMicrosecondsPerSecond + fraction_ns / 1'000;
    const FileTime magnitude{static_cast<int64_t>(us), static_cast<uint32_t>(fraction_ns % 1'000)};
    return is_negative ? negated(magnitude) : magnitude;
}

}  // namespace sandstore

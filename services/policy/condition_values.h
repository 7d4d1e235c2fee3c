// Values of conditions that are more than texts: numbers, moments and addresses. All are compared exactly.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

namespace sandstore {

// A decimal number, or a moment in microseconds since 1970.
struct Quantity {
    int64_t whole = 0;
    int32_t billionths = 0;  // Of the same sign.
    auto operator<=>(const Quantity&) const = default;
};

// "10", "-2.5": up to 18 digits and 9 behind the point.
std::optional<Quantity> parse_number(std::string_view text);

// ISO 8601 as the W3C has it ("2026-08", "2026-08-15", "2026-08-15T07:30Z", "2026-08-15T07:30:00.5+02:00"), or seconds
// since 1970 ("1786779000"). Without a time it is midnight, without a zone UTC.
std::optional<Quantity> parse_moment(std::string_view text);

// An address, or all that begin with the same bits.
class AddressRange {
 public:
    // "203.0.113.0/24", "2001:db8::/32"; without a length the address alone. Bits behind the length do not matter.
    static std::optional<AddressRange> parse(std::string_view text);

    // IPv4 addresses that are written as IPv6 (::ffff:203.0.113.7) are IPv4 addresses.
    bool contains(const AddressRange& other) const;

 private:
    bool is_v4_ = false;
    uint8_t bits_ = 0;
    std::array<uint8_t, 16> bytes_{};
};

}  // namespace sandstore

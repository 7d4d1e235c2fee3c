// A file's access or modification time, which may be before 1970. Messages carry `us` in an unsigned field, in two's
// complement.
#pragma once

#include <cstdint>
#include <ctime>
#include <string>
#include <string_view>

namespace sandstore {

struct FileTime {
    int64_t us = 0;        // Since 1970, rounded down.
    uint32_t rest_ns = 0;  // To be added: 0 to 999.

    bool operator==(const FileTime&) const = default;
};

// A time more than about 292,000 years from 1970 is clamped.
FileTime file_time_of(const timespec& time);
timespec to_timespec(FileTime time);

// Seconds with a sign and a fraction, as in a pax header: "-0.250000" is a quarter of a second before 1970.
std::string to_decimal(FileTime time);
// Parts that are not numbers count as 0.
FileTime file_time_of_decimal(std::string_view text);

}  // namespace sandstore

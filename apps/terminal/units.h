// Durations, sizes and rates as people write and read them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/flags.h"

namespace sandstore {

// "250us", "500ms", "1.5s", "2m", "1h", "7d", "2w", or a sum with falling units such as "1d12h". A number alone counts
// seconds. Returns nothing for other text, and beyond 100 years.
std::optional<uint64_t> parse_duration_us(std::string_view text);
ValueRule duration_between(uint64_t least_us, uint64_t most_us);
// The same in whole milliseconds, for flags in which a number alone counts milliseconds.
std::optional<uint64_t> parse_duration_ms(std::string_view text);
ValueRule milliseconds_between(uint64_t least_ms, uint64_t most_ms);

std::string format_bytes(uint64_t bytes);                // "17 B", "1.5 KiB", "8.0 MiB"
std::string format_duration(uint64_t microseconds);      // "870 us", "1.52 ms", "3.4 s", "2m05s", "3h20m", "5d07h"
std::string format_mode(uint32_t mode, bool directory);  // "drwxr-xr-x"
std::string format_time(uint64_t wall_us);               // "2026-01-31 12:34:56", local time.

}  // namespace sandstore

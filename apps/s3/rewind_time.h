// The point in time of `sandstore s3 rewind`. Times are microseconds since 1970.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace sandstore::s3 {

// Accepts "2026-01-31T14:00:00Z", the same with a fraction, an offset or a blank in place of the T, and a duration with
// a unit, which counts back from `now_us`. Seconds or the whole time of day may be left out. Without a zone, the time
// is local. Throws std::invalid_argument for other text, and for a local time that a change to or from daylight saving
// time skips or repeats.
uint64_t parse_rewind_time(std::string_view text, uint64_t now_us);

// "2026-01-31T14:00:00Z", with a fraction if there is one. parse_rewind_time() returns the same time for it.
std::string rewind_time_text(uint64_t time_us);

}  // namespace sandstore::s3

// Reads the compiled form of an IANA time zone (TZif, RFC 8536). The data is embedded at build time, so a malformed
// zone is a bug.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace sandstore::search {

// From `begin_ms` until the next span begins, the zone's clock is `offset_ms` ahead of UTC.
struct ZoneSpan {
    int64_t begin_ms;
    int64_t offset_ms;
    std::string_view abbreviation;  // Points into the TZif data.
};

// Returns the spans in order; the first begins at INT64_MIN. A rule for daylight saving time that has no end is
// expanded through `last_year`.
std::vector<ZoneSpan> read_tzif(std::string_view data, int64_t last_year);

}  // namespace sandstore::search

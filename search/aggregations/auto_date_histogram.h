// The intervals that auto_date_histogram chooses from. A shard rounds to a calendar unit. The coordinating node may
// round further, and then joins consecutive buckets.
#pragma once

#include <span>
#include <string>

#include "search/aggregations/spec.h"

namespace sandstore::search::aggs {

struct AutoInterval {
    int64_t buckets_max(const Spec& spec) const { return *spec.size * multiples.back(); }  // Before they are joined.
    DateRounding rounding(const Spec& spec) const { return {unit, spec.time_zone, 0}; }

    CalendarUnit unit;
    std::string_view name;  // For `minimum_interval`.
    char letter;
    int64_t usual_ms;
    std::span<const int64_t> multiples;  // How many buckets may be joined, rising.
};

// From the shortest that the aggregation allows. Never empty.
std::span<const AutoInterval> auto_intervals(const Spec& spec);
CalendarUnit parse_minimum_interval(const std::string& name);  // Throws 400.

}  // namespace sandstore::search::aggs

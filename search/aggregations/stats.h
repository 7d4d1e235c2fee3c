// The count, minimum, maximum and sums of some values.
#pragma once

#include <cmath>
#include <cstdint>
#include <optional>
#include <string_view>

#include "search/aggregations/spec.h"

namespace sandstore::search::aggs {

// Kahan summation.
struct CompensatedSum {
    void add(double value) {
        const double corrected = value + lost;
        const double sum = total + corrected;
        lost = std::isfinite(sum) ? corrected - (sum - total) : 0;
        total = sum;
    }

    double total = 0;
    double lost = 0;
};

struct Stats {
    void add(double value) {
        ++count;
        min = value < min ? value : min;
        max = value > max ? value : max;
        sum.add(value);
    }
    void merge(const Stats& other);

    // A value by its name in a response, such as "avg" or "std_upper". Empty for an unknown name.
    std::optional<double> value(std::string_view name, double sigma) const;

    int64_t count = 0;
    double min = INFINITY;
    double max = -INFINITY;
    CompensatedSum sum;
    CompensatedSum squares;  // add() leaves it to the caller.
};

// The name in Stats::value() of the value `name` of a metric or a sibling pipeline. For a single value, `name` is
// "value" or empty. Returns an empty name if there is no such value.
std::string_view stat_name(const Spec& spec, std::string_view name);

}  // namespace sandstore::search::aggs

// The keys of buckets.
#pragma once

#include <cmath>
#include <cstdint>
#include <string>
#include <vector>

#include "search/aggregations/spec.h"
#include "search/base/bytes.h"
#include "search/base/values.h"

namespace sandstore::search::aggs {

enum class ValueKind : uint8_t { kNull, kLong, kDouble, kString };

struct Key {
    static Key of_double(double value) { return {ValueKind::kDouble, sortable_of(value), {}}; }
    double as_double() const {
        return kind == ValueKind::kDouble ? double_of_sortable(number) : static_cast<double>(number);
    }

    void encode(ByteWriter* out) const;
    static Key decode(ByteReader* in);

    ValueKind kind = ValueKind::kNull;
    int64_t number = 0;  // A double is kept as sortable_of() it.
    std::string text;    // As the column has it, so an IP address has 16 bytes.
};

// The comparisons return a negative number if `a` comes first, and 0 for a tie.
template <typename Value>
int compare_values(const Value& a, const Value& b) {
    return a < b ? -1 : (b < a ? 1 : 0);
}
int compare_keys(const Key& a, const Key& b);
// NaN comes last in both directions.
int compare_metrics(double a, double b, bool is_descending);
// Each list has one key for each source of `composite`.
int compare_composite_keys(const Spec& composite, const std::vector<Key>& a, const std::vector<Key>& b);

// The key of a histogram's bucket number `index`, and the number of the bucket of a value.
inline double histogram_key(const Spec& spec, double index) {
    return index * spec.interval + spec.offset;
}
inline double histogram_index(const Spec& spec, double value) {
    return std::floor((value - spec.offset) / spec.interval) + 0.0;  // The sum turns -0.0 into 0.0.
}

}  // namespace sandstore::search::aggs

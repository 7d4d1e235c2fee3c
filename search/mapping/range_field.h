// The range types, such as integer_range. The store holds each range of a document as one term: its lowest and its
// highest value, in bytes that sort as the values do. Functions throw 400 for a value that does not fit the field.
#pragma once

#include <optional>
#include <string>

#include "search/mapping/field.h"

namespace sandstore::search {

// Both ends are included, and have the same size.
struct ValueRange {
    std::string min;
    std::string max;
};

ValueRange document_range(const Field& field, const Json& value);
// Nothing if the bounds exclude every value.
std::optional<ValueRange> query_range(const Field& field, const RangeBounds& bounds, const DateOptions& dates);
Json fetched_range(const Field& field, const Json& value, const DateOptions& dates);  // For the `fields` option.

}  // namespace sandstore::search

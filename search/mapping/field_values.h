// Converts the values of documents, which follow stricter rules than those of queries. All functions throw 400 for a
// value that does not fit the field, with the error that OpenSearch gives as the cause.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "search/mapping/field.h"
#include "search/mapping/geo.h"

namespace sandstore::search {

// The column value for a field of numbers, dates or booleans. Nothing for "" in a number field, which means null.
std::optional<int64_t> document_number(const Field& field, const Json& value);
std::string document_address(const Json& value);

GeoPoint parse_geo_point(const Field& field, const Json& value);  // In the forms of geo.h.
inline bool is_coordinate_array(const Json& value) {
    return !value.items().empty() && value.items().front().is_number();
}
// Whether `value` is an array of the field's values, and not one point or one vector.
inline bool is_list_of_values(const Field& field, const Json& value) {
    return value.is_array() && field.type != FieldType::kKnnVector &&
           !(field.type == FieldType::kGeoPoint && is_coordinate_array(value));
}

}  // namespace sandstore::search

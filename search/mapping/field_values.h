// Converts the values of documents, which follow stricter rules than those of queries. All functions throw 400 for a
// value that does not fit the field, with the error that OpenSearch gives as the cause.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "search/mapping/field.h"

namespace sandstore::search {

// The column value for a field of numbers, dates or booleans. Nothing for "" in a number field, which means null.
std::optional<int64_t> document_number(const Field& field, const Json& value);
std::string document_address(const Json& value);

struct GeoPoint {
    double latitude = 0;
    double longitude = 0;
};
// Accepts [lon, lat], {"lat", "lon"}, GeoJSON, "lat,lon", "POINT (lon lat)" and a geohash.
GeoPoint parse_geo_point(const Field& field, const Json& value);
inline bool is_coordinate_array(const Json& value) {
    return !value.items().empty() && value.items().front().is_number();
}

}  // namespace sandstore::search

// Points on the earth: their column values, and the distances between them. Angles are in degrees.
#pragma once

#include <cstdint>
#include <string_view>

#include "search/base/json.h"

namespace sandstore::search {

inline constexpr double kEarthRadiusMeters = 6'371'008.7714;  // The mean radius of WGS 84.
inline constexpr std::string_view kGeohashDigits = "0123456789bcdefghjkmnpqrstuvwxyz";

struct GeoPoint {
    double latitude = 0;
    double longitude = 0;
};

// A point of a request: [lon, lat], {"lat", "lon"}, GeoJSON, "lat,lon", "POINT (lon lat)" or a geohash, which stands
// for the south-west corner of its cell. Throws parse_exception (400). Does not check the ranges.
GeoPoint parse_geo_point(const Json& value);
bool is_valid_point(const GeoPoint& point);
// The same place with both coordinates in range.
GeoPoint normalized_point(GeoPoint point);

// It includes its edges, and crosses the date line if `left` is above `right`.
struct GeoBox {
    bool contains(const GeoPoint& point) const {
        if (point.latitude < bottom || point.latitude > top) return false;
        return left <= right ? point.longitude >= left && point.longitude <= right
                             : point.longitude >= left || point.longitude <= right;
    }

    double top = 90;
    double left = -180;
    double bottom = -90;
    double right = 180;
};
// From two opposite corners, four edges or `wkt`. A corner that is a geohash includes its whole cell. Throws
// parse_exception (400). Does not check the ranges.
GeoBox parse_geo_box(const Json& value);

// A column value has the latitude in its high half and the longitude in its low half, each as a signed number of
// 2^-32 of its range, rounded down as in OpenSearch. Column values therefore sort by latitude. The point must be valid.
int64_t encode_point(const GeoPoint& point);
inline constexpr double kLatitudeStep = 180 * 0x1p-32;
inline constexpr double kLongitudeStep = 360 * 0x1p-32;
inline GeoPoint decode_point(int64_t value) {
    return {static_cast<int32_t>(value >> 32) * kLatitudeStep, static_cast<int32_t>(value) * kLongitudeStep};
}

double arc_distance_meters(const GeoPoint& a, const GeoPoint& b);    // By the haversine formula.
double plane_distance_meters(const GeoPoint& a, const GeoPoint& b);  // By the equirectangular approximation.
using DistanceFunction = double (*)(const GeoPoint&, const GeoPoint&);

// These throw 400.
DistanceFunction parse_distance_type(std::string_view name);  // "arc" or "plane".
double meters_per_unit(std::string_view unit);                // Such as "km" or "miles".
// Such as "10km". A number without a unit is in units of `unit_meters`.
double parse_distance_meters(std::string_view text, double unit_meters = 1);

}  // namespace sandstore::search

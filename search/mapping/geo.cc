#include "search/mapping/geo.h"

#include <algorithm>
#include <cmath>
#include <numbers>

#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr double kRadiansPerDegree = std::numbers::pi / 180;

struct DistanceUnit {
    std::string_view name;
    double meters;
};
// A name comes before those that it ends with.
constexpr DistanceUnit kDistanceUnits[] = {{"inch", 0.0254},
                                           {"in", 0.0254},
                                           {"yards", 0.9144},
                                           {"yd", 0.9144},
                                           {"feet", 0.3048},
                                           {"ft", 0.3048},
                                           {"kilometers", 1000},
                                           {"km", 1000},
                                           {"nauticalmiles", 1852},
                                           {"nmi", 1852},
                                           {"NM", 1852},
                                           {"millimeters", 0.001},
                                           {"mm", 0.001},
                                           {"centimeters", 0.01},
                                           {"cm", 0.01},
                                           {"miles", 1609.344},
                                           {"mi", 1609.344},
                                           {"meters", 1},
                                           {"m", 1}};

uint32_t encode_coordinate(double degrees, double step) {
    return static_cast<uint32_t>(static_cast<int32_t>(std::min<double>(std::floor(degrees / step), INT32_MAX)));
}

}  // namespace

bool is_valid_point(const GeoPoint& point) {
    return std::abs(point.latitude) <= 90 && std::abs(point.longitude) <= 180;
}

GeoPoint normalized_point(GeoPoint point) {
    point.latitude = std::remainder(point.latitude, 360);
    if (std::abs(point.latitude) > 90) {  // Beyond a pole.
        point.latitude = std::copysign(180, point.latitude) - point.latitude;
        point.longitude += 180;
    }
    point.longitude = std::remainder(point.longitude, 360);
    return point;
}

int64_t encode_point(const GeoPoint& point) {
    return static_cast<int64_t>(uint64_t{encode_coordinate(point.latitude, kLatitudeStep)} << 32 |
                                encode_coordinate(point.longitude, kLongitudeStep));
}

double arc_distance_meters(const GeoPoint& a, const GeoPoint& b) {
    // As in OpenSearch, the cosines round a few centimeters away, so a stored point is at distance 0 from its source.
    const double north = 1 - std::cos((b.latitude - a.latitude) * kRadiansPerDegree);
    const double east = 1 - std::cos((b.longitude - a.longitude) * kRadiansPerDegree);
    const double haversine =
        (north + std::cos(a.latitude * kRadiansPerDegree) * std::cos(b.latitude * kRadiansPerDegree) * east) / 2;
    return 2 * kEarthRadiusMeters * std::asin(std::sqrt(std::clamp(haversine, 0.0, 1.0)));
}

double plane_distance_meters(const GeoPoint& a, const GeoPoint& b) {
    const double east = (b.longitude - a.longitude) * std::cos((a.latitude + b.latitude) / 2 * kRadiansPerDegree);
    return std::hypot(east, b.latitude - a.latitude) * kRadiansPerDegree * kEarthRadiusMeters;
}

DistanceFunction parse_distance_type(std::string_view name) {
    std::string lower;
    append_lower_case(name, &lower);
    if (lower != "arc" && lower != "plane") illegal_argument("No geo distance for [", lower, "]");
    return lower == "arc" ? arc_distance_meters : plane_distance_meters;
}

double meters_per_unit(std::string_view unit) {
    for (const DistanceUnit& known : kDistanceUnits) {
        if (known.name == unit) return known.meters;
    }
    illegal_argument("No distance unit match [", unit, "]");
}

double parse_distance_meters(std::string_view text, double unit_meters) {
    for (const DistanceUnit& unit : kDistanceUnits) {
        if (!text.ends_with(unit.name)) continue;
        text.remove_suffix(unit.name.size());
        unit_meters = unit.meters;
        break;
    }
    const std::optional<double> number = parse_double(trim_whitespace(text));
    if (!number) fail(400, "number_format_exception", "For input string: \"", text, "\"");
    return *number * unit_meters;
}

}  // namespace sandstore::search

#include "search/aggregations/geo.h"

#include <algorithm>
#include <cmath>
#include <numbers>

#include "search/aggregations/value_source.h"
#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search::aggs {
namespace {

constexpr int32_t kGeohashLengthMax = 12;
constexpr int32_t kTileZoomMax = 29;

// The shortest geohash whose cells have a diagonal of at most this length at the equator.
int32_t geohash_length_for(double meters) {
    constexpr double kEquatorMeters = 2 * std::numbers::pi * 6'378'137;
    constexpr double kMeridianMeters = std::numbers::pi * 6'356'752.314245;
    const double ratio = 1 + kMeridianMeters / kEquatorMeters;
    const double width = std::sqrt(meters * meters / (ratio * ratio));
    const double bits = std::ceil(std::log2(std::ceil(kEquatorMeters / width)));
    if (!(bits <= 5 * kGeohashLengthMax)) return kGeohashLengthMax + 1;
    const int32_t whole = static_cast<int32_t>(bits) / 5;  // Two letters have five bits of longitude.
    const int32_t left = static_cast<int32_t>(bits) - whole * 5;
    return 2 * whole + (left > 0 ? 1 : 0) + (left > 3 ? 1 : 0);
}

int32_t read_precision(const Json& value, const Spec& spec) {
    if (spec.type == Type::kGeotileGrid) {
        const int32_t zoom = value.as_int32("precision");
        if (zoom >= 0 && zoom <= kTileZoomMax) return zoom;
        illegal_argument("Invalid geotile_grid precision of ", zoom, ". Must be between 0 and ", kTileZoomMax, ".");
    }
    const bool is_distance = value.is_string() && !parse_int64(value.text());
    const int32_t length =
        is_distance ? geohash_length_for(parse_distance_meters(value.text())) : value.as_int32("precision");
    if (length >= 1 && length <= kGeohashLengthMax) return length;
    illegal_argument("Invalid geohash aggregation precision of ", length, ". Must be between 1 and ", kGeohashLengthMax,
                     ".");
}

Json point_json(double latitude, double longitude) {
    return Json::object({{"lat", latitude}, {"lon", longitude}});
}

}  // namespace

bool read_geo_option(const std::string& key, const Json& value, Spec* spec) {
    GeoSpec& geo = spec->geo;
    if (key == "origin") {
        geo.origin = parse_geo_point(value);
    } else if (key == "unit" && spec->type == Type::kGeoDistance) {
        geo.unit_meters = meters_per_unit(value.as_string(key));
    } else if (key == "distance_type") {
        geo.distance = parse_distance_type(value.as_string(key));
    } else if (key == "precision") {
        geo.precision = read_precision(value, *spec);
    } else if (key == "bounds") {
        geo.bounds = parse_geo_box(value);
    } else if (key == "wrap_longitude") {
        geo.wraps_longitude = value.as_bool(key);
    } else if (key == "missing" && spec->is_geo()) {
        spec->missing = encode_point(normalized_point(parse_geo_point(value)));
    } else {
        return false;
    }
    return true;
}

void complete_geo_options(Spec* spec) {
    if (spec->type == Type::kGeoDistance) {
        if (!spec->geo.origin) illegal_argument("Aggregation [", spec->name, "] must define an [origin].");
        for (RangeSpec& range : spec->ranges) {
            if (range.from.is_null()) range.from = 0;
            const double from = range.from.as_double("from");
            const double to = range.to.is_null() ? INFINITY : range.to.as_double("to");
            if (!range.key)
                range.key = str_cat(from == 0 ? "*" : java_text(from), '-', std::isinf(to) ? "*" : java_text(to));
        }
    }
    if (!spec->is_grid()) return;
    constexpr int64_t kGridCellsDefault = 10'000;
    if (spec->geo.precision < 0) spec->geo.precision = spec->type == Type::kGeohashGrid ? 5 : 7;
    const int64_t size = spec->size.emplace(spec->size.value_or(kGridCellsDefault));
    spec->shard_size = std::max(size, spec->shard_size < 0 ? size + size / 2 + 10 : spec->shard_size);
    spec->order.resize(2);
    spec->order[0].by = SortCriterion::By::kCount;
    for (SortCriterion& criterion : spec->order) criterion.is_descending = true;
}

int64_t cell_of(const Spec& grid, const GeoPoint& point) {
    const int32_t precision = grid.geo.precision;
    if (grid.type == Type::kGeotileGrid) {
        const double tiles = std::ldexp(1, precision);
        const double sine = std::sin(point.latitude * std::numbers::pi / 180);
        const double row = 0.5 - std::log((1 + sine) / (1 - sine)) / (4 * std::numbers::pi);
        const auto index = [&](double share) {
            return static_cast<int64_t>(std::clamp(share * tiles, 0.0, tiles - 1));
        };
        return index((point.longitude + 180) / 360) << kTileZoomMax | index(row);
    }
    // The bits of longitude and latitude, counted from the south-west, alternate. The first one is the sign bit.
    const uint64_t halves = static_cast<uint64_t>(encode_point(point)) ^ 0x8000'0000'8000'0000U;
    uint64_t cell = 0;
    for (int32_t bit = 0; bit < 5 * precision; ++bit) cell = cell << 1 | (halves >> (bit % 2 * 32 + 31 - bit / 2) & 1);
    return static_cast<int64_t>(cell << 4);
}

std::string cell_name(const Spec& grid, int64_t cell) {
    const int32_t precision = grid.geo.precision;
    if (grid.type == Type::kGeotileGrid) {
        return str_cat(precision, '/', cell >> kTileZoomMax, '/', cell & ((1 << kTileZoomMax) - 1));
    }
    std::string name;
    for (int32_t left = precision; left-- > 0;)
        name += kGeohashDigits[static_cast<uint64_t>(cell) >> (4 + 5 * left) & 31];
    return name;
}

int64_t parse_tile(const Spec& grid, const std::string& name) {
    const std::vector<std::string> parts = split_list(name, '/');
    const auto number = [&](size_t at) { return parts.size() == 3 ? parse_int64(parts[at]).value_or(-1) : -1; };
    const int32_t zoom = grid.geo.precision;
    if (number(0) != zoom || (number(1) | number(2)) >> zoom != 0) {
        illegal_argument("Invalid geotile_grid key [", name, "]: expected [zoom/x/y] of a tile at zoom ", zoom);
    }
    return number(1) << kTileZoomMax | number(2);
}

void round_to_cells(const Spec& grid, const ValueBatch& points) {
    for (int64_t& value : points.values) {
        const GeoPoint point = decode_point(value);
        value = grid.geo.bounds.contains(point) ? cell_of(grid, point) : kNoTile;
    }
    for (size_t begin = 0, end = 0; begin < points.size(); begin = end) {
        while (end < points.size() && points.rows[end] == points.rows[begin]) ++end;
        std::ranges::sort(points.values.subspan(begin, end - begin));
    }
}

std::string reduce_points(const Spec& spec, const std::vector<std::string_view>& parts) {
    PointStats all;
    for (const std::string_view part : parts) {
        const auto shard = ByteReader(part).fixed<PointStats>();
        all.latitudes.merge(shard.latitudes);
        all.west.merge(shard.west);
        all.east.merge(shard.east);
    }
    Stats longitudes = all.west;
    longitudes.merge(all.east);
    Json result = Json::object();
    const auto count = static_cast<double>(all.latitudes.count);
    if (spec.type == Type::kGeoCentroid) {
        if (count > 0)
            result.add("location", point_json(all.latitudes.sum.total / count, longitudes.sum.total / count));
        result.add("count", all.latitudes.count);
    } else if (count > 0) {
        // The box crosses the date line if that makes it narrower.
        const bool wraps = spec.geo.wraps_longitude && all.west.count > 0 && all.east.count > 0 &&
                           360 - all.east.min + all.west.max < longitudes.max - longitudes.min;
        Json& bounds = result["bounds"];
        bounds.add("top_left", point_json(all.latitudes.max, wraps ? all.east.min : longitudes.min));
        bounds.add("bottom_right", point_json(all.latitudes.min, wraps ? all.west.max : longitudes.max));
    }
    return result.dump();
}

}  // namespace sandstore::search::aggs

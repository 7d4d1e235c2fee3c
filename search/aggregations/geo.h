// The parts of the geo aggregations that do not collect documents: their parameters, cells and results.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "search/aggregations/spec.h"
#include "search/aggregations/stats.h"

namespace sandstore::search::aggs {

struct ValueBatch;

// Sets `spec` from a parameter, and returns false if it is not one that only geo aggregations have. These throw 400.
bool read_geo_option(const std::string& key, const Json& value, Spec* spec);
void complete_geo_options(Spec* spec);

// The cell of a grid that has the point. Numbers sort as OpenSearch's do, which decides ties.
int64_t cell_of(const Spec& grid, const GeoPoint& point);
std::string cell_name(const Spec& grid, int64_t cell);
int64_t parse_tile(const Spec& grid, const std::string& name);  // The reverse, for a geotile_grid. Throws 400.
// Replaces the points with their tiles, sorted within each document. Those outside the grid's bounds become kNoTile.
inline constexpr int64_t kNoTile = -1;
void round_to_cells(const Spec& grid, const ValueBatch& points);

// What geo_bounds and geo_centroid collect.
struct PointStats {
    void add(const GeoPoint& point) {
        latitudes.add(point.latitude);
        (point.longitude < 0 ? west : east).add(point.longitude);
    }

    Stats latitudes;
    Stats west;  // Of the negative longitudes.
    Stats east;
};
// Merges the shards' PointStats, and returns the members of the result as a JSON object.
std::string reduce_points(const Spec& spec, const std::vector<std::string_view>& parts);

}  // namespace sandstore::search::aggs

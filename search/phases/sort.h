// A request's `sort`, and hits with the values that they are sorted by. Nothing here needs a mapping.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/bytes.h"
#include "search/base/json.h"
#include "search/mapping/geo.h"

namespace sandstore::search {

class Script;

// One level of a sort's `nested`.
struct NestedSort {
    std::string path;
    Json filter;  // Null: none.
    int64_t children_max = INT64_MAX;
};

// The options of a sort by `_geo_distance`.
struct DistanceSort {
    std::string field;
    std::vector<GeoPoint> origins;
    double unit_meters = 1;
    DistanceFunction function = arc_distance_meters;
    bool ignores_unmapped = false;
    bool is_strict = true;  // An origin that is out of range is an error.
};

struct SortField {
    enum class Mode : uint8_t { kMin, kMax, kSum, kAvg, kMedian };  // Selects one of a document's values.

    bool is_by_distance() const { return name == "_geo_distance" || name == "_geoDistance"; }

    std::string name;
    bool is_descending = false;
    Mode mode = Mode::kMin;
    bool is_missing_first = false;
    Json missing;  // Replaces a missing value. Null: such documents come first or last.
    std::string unmapped_type;
    std::string numeric_type;
    std::string format;
    std::vector<NestedSort> nested;  // From the outermost.
    DistanceSort distance;
    std::shared_ptr<const Script> script;  // Of `_script`, as is the next.
    bool sorts_strings = false;
};

// The result is empty for the default order, which is by descending score. Throws 400.
std::vector<SortField> parse_sort(const Json& sort);

struct SortValue {
    // kFirst and kLast stand for a missing string. They come first or last in either direction.
    enum class Type : uint8_t { kInteger, kFloating, kString, kFirst, kLast };

    Type type = Type::kInteger;
    int64_t number = 0;  // Of kFloating: sortable_of() the value.
    std::string text = {};
};

struct Hit {
    void encode(ByteWriter* out) const;
    void decode(ByteReader* in);  // Reuses the memory of `values`.

    uint32_t document = 0;  // Its number in the ShardReader.
    float score = 0;
    std::vector<SortValue> values;  // One for each SortField.
};

// `directions` has an 'a' (ascending) or a 'd' for each SortField, and is empty for the default order. Returns a
// negative number if `a` comes first, and zero for a tie. Throws 400 if a string meets a number.
int compare_hits(std::string_view directions, const Hit& a, const Hit& b);

}  // namespace sandstore::search

// Parses the forms of points and boxes.
#include <cmath>

#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/mapping/field_values.h"

namespace sandstore::search {
namespace {

[[noreturn]] void bad_point(std::string_view reason) {
    fail(400, "parse_exception", reason);
}

double coordinate(std::string_view text, std::string_view name) {
    const std::optional<double> value = parse_double(trim_whitespace(text));
    if (!value) bad_point(str_cat(name, " must be a number"));
    return *value;
}

GeoPoint point_of_parts(const Field& field, const std::vector<std::string>& parts, bool has_latitude_first) {
    const size_t count_max = field.definition.get("ignore_z_value").text() == "false" ? 2 : 3;
    if (parts.size() < 2 || parts.size() > count_max) {
        bad_point(str_cat("expected 2 to ", count_max, " coordinates but found: [", parts.size(), "]"));
    }
    return {coordinate(parts[!has_latitude_first], "latitude"), coordinate(parts[has_latitude_first], "longitude")};
}

// The south-west corner of the cell. The bits halve the ranges of longitude and latitude in turn.
GeoPoint point_of_geohash(std::string_view hash) {
    if (hash.empty()) bad_point("empty geohash");
    double corner[2] = {-180, -90};
    double size[2] = {360, 180};
    size_t axis = 0;
    for (const char symbol : hash.substr(0, 12)) {
        const size_t digit = kGeohashDigits.find(symbol);
        if (digit == std::string_view::npos)
            bad_point(str_cat("unsupported symbol [", symbol, "] in geohash [", hash, "]"));
        for (size_t bit = 16; bit > 0; bit >>= 1, axis ^= 1) {
            size[axis] /= 2;
            if (digit & bit) corner[axis] += size[axis];
        }
    }
    return {corner[1], corner[0]};
}

GeoPoint unchecked_point(const Field& field, const Json& value) {
    if (value.is_array()) return point_of_parts(field, value.as_strings("coordinates"), false);
    if (value.is_string()) {
        const std::string_view text = trim_whitespace(value.text());
        const size_t open = text.find('(');
        if (open != std::string_view::npos && text.ends_with(')')) {
            std::string shape;
            append_lower_case(trim_whitespace(text.substr(0, open)), &shape);
            if (shape != "point") bad_point("[geo_point] supports only POINT among WKT primitives");
            return point_of_parts(field, split_list(text.substr(open + 1, text.size() - open - 2), ' '), false);
        }
        return text.find(',') == std::string_view::npos ? point_of_geohash(text)
                                                        : point_of_parts(field, split_list(text), true);
    }
    if (!value.is_object()) bad_point("geo_point expected");
    const size_t count = value.members().size();
    if (count == 1 && value.find("geohash")) return point_of_geohash(value.get("geohash").text());
    std::string type;
    append_lower_case(value.get("type").text(), &type);
    if (count == 2 && type == "point" && value.get("coordinates").is_array()) {
        return unchecked_point(field, value.get("coordinates"));
    }
    for (const Json::Member& member : value.members()) {
        if (member.key == "lat" || member.key == "lon") continue;
        bad_point("field must be either [lon|lat], [type|coordinates], or [geohash]");
    }
    if (count < 2) bad_point(value.find("lat") ? "field [lon] missing" : "field [lat] missing");
    return {coordinate(value.get("lat").text(), "latitude"), coordinate(value.get("lon").text(), "longitude")};
}

// "BBOX (left, right, top, bottom)"
GeoBox box_of_wkt(std::string_view text) {
    const size_t open = text.find('(');
    std::string shape;
    append_lower_case(trim_whitespace(text.substr(0, open)), &shape);
    if (shape != "bbox" || !text.ends_with(')')) bad_point("failed to parse WKT bounding box");
    const std::vector<std::string> edges = split_list(text.substr(open + 1, text.size() - open - 2));
    if (edges.size() != 4) bad_point("failed to parse WKT bounding box");
    return {coordinate(edges[2], "top"), coordinate(edges[0], "left"), coordinate(edges[3], "bottom"),
            coordinate(edges[1], "right")};
}

void set_box_corner(std::string_view name, const Json& value, GeoBox* box) {
    const GeoPoint point = parse_geo_point(value);
    const bool is_geohash = value.is_string() && value.text().find_first_of(",(") == std::string::npos;
    const int bits = 5 * static_cast<int>(std::min<size_t>(value.text().size(), 12));
    if (name.starts_with("top")) {
        box->top = point.latitude + (is_geohash ? std::ldexp(180, -(bits / 2)) : 0);
    } else {
        box->bottom = point.latitude;
    }
    if (name.ends_with("left")) {
        box->left = point.longitude;
    } else {
        box->right = point.longitude + (is_geohash ? std::ldexp(360, -((bits + 1) / 2)) : 0);
    }
}

}  // namespace

GeoBox parse_geo_box(const Json& value) {
    if (value.members().size() == 1 && value.find("wkt")) return box_of_wkt(trim_whitespace(value.get("wkt").text()));
    GeoBox box = {NAN, NAN, NAN, NAN};
    for (const auto& [key, member] : value.members()) {
        if (key == "top_left" || key == "top_right" || key == "bottom_left" || key == "bottom_right") {
            set_box_corner(key, member, &box);
        } else if (key == "top" || key == "bottom") {
            (key == "top" ? box.top : box.bottom) = coordinate(member.text(), key);
        } else if (key == "left" || key == "right") {
            (key == "left" ? box.left : box.right) = coordinate(member.text(), key);
        } else {
            bad_point(str_cat("failed to parse bounding box. unexpected field [", key, "]"));
        }
    }
    if (std::isnan(box.top + box.left + box.bottom + box.right)) {
        bad_point("failed to parse bounding box. it needs a top, a bottom, a left and a right edge");
    }
    return box;
}

GeoPoint parse_geo_point(const Json& value) {
    return unchecked_point(Field(), value);
}

GeoPoint parse_geo_point(const Field& field, const Json& value) {
    const GeoPoint point = unchecked_point(field, value);
    if (field.ignores_malformed) return is_valid_point(point) ? point : normalized_point(point);
    if (std::abs(point.latitude) > 90) {
        illegal_argument("illegal latitude value [", java_text(point.latitude), "] for ", field.path);
    }
    if (std::abs(point.longitude) > 180) {
        illegal_argument("illegal longitude value [", java_text(point.longitude), "] for ", field.path);
    }
    return point;
}

}  // namespace sandstore::search

// The queries geo_distance, geo_bounding_box and geo_polygon. Points sort by latitude, so a range of column values
// selects the candidates, and only these are tested against the shape.
#include <algorithm>
#include <cmath>
#include <numbers>

#include "search/mapping/geo.h"
#include "search/query/extension.h"
#include "search/query/parser.h"

namespace sandstore::search::queries {
namespace {

constexpr size_t kPolygonPointsMax = 65'536;

class GeoQuery final : public Extension {
 public:
    // The point is within `box`, and within the circle or the polygon if there is one.
    bool contains(const GeoPoint& point) const {
        if (!box.contains(point)) return false;
        if (radius_meters > 0) return arc_distance_meters(center, point) <= radius_meters;
        return ring.empty() || is_in_ring(point);
    }

    MatcherPtr match(const Plan& plan, bool is_scored, uint32_t depth, Workspace* workspace) const override;
    std::string describe(const Query& /*query*/) const override {
        if (radius_meters > 0) {
            return str_cat(field, ':', java_text(center.latitude), ',', java_text(center.longitude), " +/- ",
                           java_text(radius_meters), " meters");
        }
        return str_cat(field, ring.empty() ? ":" : ":polygon in ", '[', java_text(box.bottom), " TO ",
                       java_text(box.top), "],[", java_text(box.left), " TO ", java_text(box.right), ']');
    }

    std::string field;
    GeoBox box;
    GeoPoint center;
    double radius_meters = 0;
    std::vector<GeoPoint> ring;  // Its last point is its first. Edges are straight in latitude and longitude.

 private:
    // Counts the edges that cross the parallel to the east of the point. A point on an edge is inside.
    bool is_in_ring(const GeoPoint& point) const {
        bool is_inside = false;
        for (size_t i = 1; i < ring.size(); ++i) {
            const GeoPoint& a = ring[i - 1];
            const GeoPoint& b = ring[i];
            if (point.latitude < std::min(a.latitude, b.latitude) ||
                point.latitude > std::max(a.latitude, b.latitude)) {
                continue;
            }
            const double side = (b.longitude - a.longitude) * (point.latitude - a.latitude) -
                                (b.latitude - a.latitude) * (point.longitude - a.longitude);
            if (side == 0 && (point.longitude - a.longitude) * (point.longitude - b.longitude) <= 0) return true;
            const bool rises = b.latitude > point.latitude;
            if ((a.latitude > point.latitude) != rises && (side > 0) == rises) is_inside = !is_inside;
        }
        return is_inside;
    }
};

class GeoMatcher final : public Matcher {
 public:
    GeoMatcher(const GeoQuery& shape, MatcherPtr candidates, Workspace* workspace)
        : shape_(shape),
          candidates_(std::move(candidates)),
          points_(workspace->segment.numbers(shape.field)),
          budget_(workspace->budget) {
        cost = candidates_->cost;
        is_slow_to_select = true;
    }

    DocId first(DocId from) override { return candidates_->first(from); }
    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        candidates_->collect(from, to, 0, out);
        keep_contained(out);
    }
    void select(std::span<const DocId> docs, WindowHits* out) override {
        candidates_->select(docs, out);
        keep_contained(out);
    }

 private:
    void keep_contained(WindowHits* hits) {
        uint32_t kept = 0;
        for (const DocId doc : hits->span()) {
            for (const int64_t value : points_.values(doc)) {
                budget_->work(1 + shape_.ring.size() / 8);
                if (!shape_.contains(decode_point(value))) continue;
                hits->docs[kept++] = doc;
                break;
            }
        }
        hits->size = kept;
    }

    const GeoQuery& shape_;
    MatcherPtr candidates_;
    NumericColumn points_;
    Budget* budget_;
};

MatcherPtr GeoQuery::match(const Plan& plan, bool is_scored, uint32_t /*depth*/, Workspace* workspace) const {
    const NumberRange band[] = {{encode_point({box.bottom, 0}), encode_point({box.top, 0}) + UINT32_MAX}};
    MatcherPtr candidates = match_column(workspace->segment.numbers(field), band, workspace);
    if (candidates == nullptr) return nullptr;
    workspace->reserve(sizeof(GeoMatcher));
    MatcherPtr matcher = std::make_unique<GeoMatcher>(*this, std::move(candidates), workspace);
    if (is_scored) return with_constant_score(std::move(matcher), plan.boost);
    return matcher;
}

// What the three queries have in common: one member is the field, and the others are parameters.
class GeoQueryParser {
 public:
    GeoQueryParser(QueryParser* parser, std::string_view name, const Json& body, std::string_view own_parameters)
        : parameters(name, split(name, body, own_parameters), str_cat(kCommon, ' ', own_parameters)), parser_(parser) {
        if (value == nullptr) parsing_error("[", name, "] query requires a field");
        const std::string method = parameters.lowercase("validation_method", "strict");
        if (!has_word("strict coerce ignore_malformed", method)) {
            illegal_argument("operator needs to be either coerce, ignore_malformed or strict, but not [", method, "]");
        }
        is_strict_ = method == "strict";
    }

    GeoPoint checked(const GeoPoint& point) {
        if (is_valid_point(point)) return point;
        if (is_strict_ && invalid_.empty()) {
            invalid_ = std::abs(point.latitude) > 90 ? str_cat("illegal latitude value [", java_text(point.latitude))
                                                     : str_cat("illegal longitude value [", java_text(point.longitude));
        }
        return normalized_point(point);
    }

    QueryPtr finish() {
        QueryBuilder& builder = parser_->builder;
        const bool ignores_unmapped = parameters.flag("ignore_unmapped", false);
        const Field* field = builder.find(shape->field);
        if (field == nullptr && (ignores_unmapped || !builder.has_mapping())) {
            return parser_->finish(builder.unmapped(shape->field), parameters);
        }
        if (field == nullptr) throw builder.shard_error(str_cat("failed to find geo field [", shape->field, "]"));
        if (!field->has_points()) {
            throw builder.shard_error(str_cat("field [", shape->field, "] is not a searchable geo_point field"));
        }
        if (!invalid_.empty()) throw builder.shard_error(str_cat(invalid_, "] for [", parameters.query(), "]"));
        builder.budget()->reserve(sizeof(GeoQuery) + shape->ring.size() * sizeof(GeoPoint), "the query");
        shape->field = field->path;
        return parser_->finish(builder.extended(shape, {}, field), parameters);
    }

    std::shared_ptr<GeoQuery> shape = std::make_shared<GeoQuery>();
    const Json* value = nullptr;  // Of the field.
    Json options = Json::object();
    const Parameters parameters;

 private:
    static constexpr std::string_view kCommon = "boost _name ignore_unmapped validation_method";

    const Json& split(std::string_view name, const Json& body, std::string_view own_parameters) {
        for (const auto& [key, member] : body.members()) {
            if ((member.is_scalar() || member.is_null()) && (has_word(kCommon, key) || has_word(own_parameters, key))) {
                options.add(key, member);
            } else if (value != nullptr) {
                parsing_error("[", name, "] query doesn't support multiple fields, found [", shape->field, "] and [",
                              key, "]");
            } else {
                shape->field = key;
                value = &member;
            }
        }
        return options;
    }

    QueryParser* parser_;
    bool is_strict_ = true;
    std::string invalid_;  // The start of the error about the first point that is out of range.
};

}  // namespace

QueryPtr parse_geo_distance(QueryParser* parser, const Json& body) {
    GeoQueryParser geo(parser, "geo_distance", body, "distance unit distance_type");
    const Json* distance = geo.parameters.scalar("distance");
    if (distance == nullptr) parsing_error("geo_distance requires 'distance' to be specified");
    parse_distance_type(geo.parameters.text("distance_type", "arc"));  // As in OpenSearch, the query always uses arcs.
    GeoQuery& shape = *geo.shape;
    shape.radius_meters = parse_distance_meters(distance->text(), meters_per_unit(geo.parameters.text("unit", "m")));
    if (!(shape.radius_meters > 0)) illegal_argument("distance must be greater than zero");
    shape.center = geo.checked(parse_geo_point(*geo.value));
    const double degrees = shape.radius_meters / kEarthRadiusMeters * 180 / std::numbers::pi + kLatitudeStep;
    shape.box.top = std::min(shape.center.latitude + degrees, 90.0);
    shape.box.bottom = std::max(shape.center.latitude - degrees, -90.0);
    return geo.finish();
}

QueryPtr parse_geo_bounding_box(QueryParser* parser, const Json& body) {
    GeoQueryParser geo(parser, "geo_bounding_box", body, "type");
    if (!has_word("memory indexed", geo.parameters.lowercase("type", "memory"))) {
        illegal_argument("no type can be parsed from [", geo.parameters.text("type"), "]");
    }
    const GeoBox given = parse_geo_box(*geo.value);
    if (geo.parameters.lowercase("validation_method", "strict") == "strict") {
        if (given.top < given.bottom) {
            illegal_argument("top is below bottom corner: ", java_text(given.top), " vs. ", java_text(given.bottom));
        }
        if (given.top == given.bottom) {
            illegal_argument("top cannot be the same as bottom: ", java_text(given.top), " == ", java_text(given.top));
        }
        if (given.left == given.right) {
            illegal_argument("left cannot be the same as right: ", java_text(given.left),
                             " == ", java_text(given.left));
        }
    }
    // A map's viewport may reach beyond the poles, and be wider than the world.
    const GeoPoint top_left = geo.checked({given.top, given.left});
    const GeoPoint bottom_right = geo.checked({given.bottom, given.right});
    GeoBox& box = geo.shape->box;
    box.top = std::abs(given.top) > 90 ? std::copysign(90, given.top) : top_left.latitude;
    box.bottom = std::abs(given.bottom) > 90 ? std::copysign(90, given.bottom) : bottom_right.latitude;
    if (given.right - given.left < 360) {
        box.left = std::remainder(given.left, 360);
        box.right = std::remainder(given.right, 360);
    }
    if (box.top < box.bottom) std::swap(box.top, box.bottom);
    return geo.finish();
}

QueryPtr parse_geo_polygon(QueryParser* parser, const Json& body) {
    GeoQueryParser geo(parser, "geo_polygon", body, "");
    for (const Json::Member& member : geo.value->members()) {
        if (member.key != "points") parsing_error("[geo_polygon] query does not support [", member.key, "]");
    }
    const std::vector<Json>& points = geo.value->get("points").items();
    if (points.empty()) illegal_argument("polygon must not be null or empty");
    if (points.size() > kPolygonPointsMax)
        illegal_argument("a polygon may have at most ", kPolygonPointsMax, " points");
    std::vector<GeoPoint>& ring = geo.shape->ring;
    GeoBox& box = geo.shape->box = {-90, 180, 90, -180};
    for (const Json& value : points) {
        // Rounded as the documents' points are, so that one at a corner is inside.
        const GeoPoint point = ring.emplace_back(decode_point(encode_point(geo.checked(parse_geo_point(value)))));
        box = {std::max(box.top, point.latitude), std::min(box.left, point.longitude),
               std::min(box.bottom, point.latitude), std::max(box.right, point.longitude)};
    }
    if (encode_point(ring.front()) != encode_point(ring.back())) ring.push_back(ring.front());
    if (ring.size() < 4) illegal_argument("too few points defined for geo_polygon query");
    return geo.finish();
}

}  // namespace sandstore::search::queries

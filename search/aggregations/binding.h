// What one index's mapping makes of an aggregation: the kind of its values, their format, and its parsed bounds. Shards
// send this with their results, because the coordinating node has no mapping.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "search/aggregations/value_format.h"

namespace sandstore::search {
struct Field;
struct QueryContext;
}  // namespace sandstore::search

namespace sandstore::search::aggs {

struct Binding {
    // A higher origin knows more about the format.
    enum class Origin : uint8_t { kUnmapped, kMissingOnly, kField };

    struct Bounds {
        std::optional<int64_t> min;
        std::optional<int64_t> max;
    };
    struct Range {
        double from;  // Open ends are infinite.
        double to;
    };

    // Throws 400 if the field does not suit the aggregation, or if a value of the request does not suit the field.
    Binding(const Spec& spec, const QueryContext& context);
    Binding() = default;

    void encode(ByteWriter* out) const;
    static Binding decode(const Spec& spec, ByteReader* in);

    Origin origin = Origin::kUnmapped;
    ValueKind kind = ValueKind::kDouble;
    ValueFormat format;
    // For a date histogram, keys. For a histogram, sortable_of() the numbers of the buckets.
    Bounds extended_bounds;
    std::vector<Range> ranges;  // In the order of the request.

    // These stay on the shard.
    const Field* field = nullptr;
    Key missing;         // The value of documents without one. Null: none.
    Bounds hard_bounds;  // In the same form as extended_bounds. Both ends are included.
};

}  // namespace sandstore::search::aggs

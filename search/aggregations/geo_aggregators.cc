// The aggregators over geo_point fields, whose source reads encoded points. Grids write their results as terms does.
#include "search/aggregations/aggregator.h"
#include "search/aggregations/geo.h"

namespace sandstore::search::aggs {
namespace {

// Calls `visit(row, points)` for each document that has points.
void for_each_document(const ValueBatch& read, const std::function<void(uint32_t, std::span<int64_t>)>& visit) {
    for (size_t begin = 0, end = 0; begin < read.size(); begin = end) {
        while (end < read.size() && read.rows[end] == read.rows[begin]) ++end;
        visit(read.rows[begin], read.values.subspan(begin, end - begin));
    }
}

class GeoDistanceAggregator final : public BucketAggregator {
 public:
    GeoDistanceAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : BucketAggregator(spec, has_one_owner, collection) {}

    void write(uint32_t owner, std::string* out) override {
        const size_t width = spec_.ranges.size();
        for (size_t at = 0; at < width; ++at) write_bucket(std::min<size_t>(owner * width + at, kNoBucket), out);
    }

 private:
    void route(const DocumentBatch& batch) override {
        const std::vector<Binding::Range>& ranges = source_->binding().ranges;
        const GeoSpec& geo = spec_.geo;
        need_buckets(batch.owner_count * ranges.size());
        for_each_document(source_->read(batch.documents), [&](uint32_t row, std::span<int64_t> values) {
            budget_->work(ranges.size() * values.size());
            for (int64_t& value : values)
                value = sortable_of(geo.distance(*geo.origin, decode_point(value)) / geo.unit_meters);
            for (size_t at = 0; at < ranges.size(); ++at) {
                const auto is_inside = [&](int64_t value) {
                    return double_of_sortable(value) >= ranges[at].from && double_of_sortable(value) < ranges[at].to;
                };
                if (std::ranges::any_of(values, is_inside)) add(batch, row, batch.owners[row] * ranges.size() + at);
            }
        });
    }
};

class GridAggregator final : public BucketAggregator {
 public:
    GridAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : BucketAggregator(spec, has_one_owner, collection), table_(budget_) {}

    void write(uint32_t owner, std::string* out) override {
        std::vector<uint32_t> cells = table_.numbers_of(owner);
        if (cells.size() > static_cast<size_t>(spec_.shard_size)) {
            std::ranges::nth_element(cells, cells.begin() + spec_.shard_size, [this](uint32_t a, uint32_t b) {
                return std::pair(count_of(a), table_[a].key) > std::pair(count_of(b), table_[b].key);
            });
            cells.resize(spec_.shard_size);
        }
        ByteWriter writer(out);
        writer.signed_varint(0);  // The error bound and the count of other cells, which a grid does not report.
        writer.varint(0);
        writer.varint(cells.size());
        for (const uint32_t cell : cells) {
            Key{ValueKind::kLong, table_[cell].key, {}}.encode(&writer);
            write_bucket(cell, out);
        }
    }

 private:
    void route(const DocumentBatch& batch) override {
        for_each_document(source_->read(batch.documents), [&](uint32_t row, std::span<int64_t> values) {
            size_t count = 0;
            for (const int64_t value : values) {
                const GeoPoint point = decode_point(value);
                if (spec_.geo.bounds.contains(point)) values[count++] = cell_of(spec_, point);
            }
            std::ranges::sort(values.first(count));
            for (size_t at = 0; at < count; ++at) {
                if (at > 0 && values[at] == values[at - 1]) continue;
                const uint32_t bucket = table_.find_or_add(batch.owners[row], values[at]);
                need_buckets(table_.size());
                add(batch, row, bucket);
            }
        });
    }

    KeyTable table_;
};

// Serves geo_bounds and geo_centroid.
class PointStatsAggregator final : public Aggregator {
 public:
    PointStatsAggregator(const Spec& spec, Collection* collection) : Aggregator(spec, collection) {}

    void write(uint32_t owner, std::string* out) override {
        ByteWriter(out).fixed(owner < states_.size() ? states_[owner] : PointStats());
    }

 private:
    void collect_batch(const DocumentBatch& batch) override {
        grow_charged(&states_, batch.owner_count, budget_);
        const ValueBatch read = source_->read(batch.documents);
        for (size_t at = 0; at < read.size(); ++at)
            states_[batch.owners[read.rows[at]]].add(decode_point(read.values[at]));
    }

    std::vector<PointStats> states_;
};

}  // namespace

std::unique_ptr<Aggregator> make_geo_aggregator(const Spec& spec, bool has_one_owner, Collection* collection) {
    if (spec.is_grid()) return std::make_unique<GridAggregator>(spec, has_one_owner, collection);
    if (spec.is_range()) return std::make_unique<GeoDistanceAggregator>(spec, has_one_owner, collection);
    return std::make_unique<PointStatsAggregator>(spec, collection);
}

}  // namespace sandstore::search::aggs

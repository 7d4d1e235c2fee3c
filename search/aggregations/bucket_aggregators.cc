// The aggregators of histograms, and of the aggregations whose buckets the request lists.
#include "search/aggregations/aggregator.h"
#include "search/aggregations/date_buckets.h"
#include "search/query/query.h"

namespace sandstore::search::aggs {
namespace {

class HistogramAggregator final : public BucketAggregator {
 public:
    HistogramAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : BucketAggregator(spec, has_one_owner, collection), table_(budget_) {
        if (spec.type != Type::kDateHistogram) return;
        budget_->reserve(BatchRounding::kMemoryBytesMax, kMemoryPurpose);
        rounding_ = std::make_unique<BatchRounding>(spec.rounding);
        if (has_one_owner && source_->binding().kind != ValueKind::kDouble) known_.emplace(spec.rounding, budget_);
    }

    void write(uint32_t owner, std::string* out) override {
        const std::vector<uint32_t> buckets = table_.numbers_of(owner);
        ByteWriter writer(out);
        writer.varint(buckets.size());
        for (const uint32_t bucket : buckets) {
            Key{rounding_ != nullptr ? ValueKind::kLong : ValueKind::kDouble, table_[bucket].key, {}}.encode(&writer);
            write_bucket(bucket, out);
        }
    }

 private:
    void route(const DocumentBatch& batch) override {
        const ValueBatch keys = source_->read(batch.documents);
        const int64_t min = source_->binding().hard_bounds.min.value_or(INT64_MIN);
        const int64_t max = source_->binding().hard_bounds.max.value_or(INT64_MAX);
        if (known_ && !keys.is_multi_valued && credit_ > 0) return route_dates(batch, keys, min, max);
        round_to_buckets(spec_, *source_, rounding_.get(), keys.values);
        for (size_t at = 0; at < keys.size(); ++at) {
            const int64_t key = keys.values[at];
            if (keys.repeats(at) || key < min || key > max) continue;
            const uint32_t bucket = table_.find_or_add(batch.owners[keys.rows[at]], key);
            need_buckets(table_.size());
            add(batch, keys.rows[at], bucket);
        }
    }

    void route_dates(const DocumentBatch& batch, const ValueBatch& times, int64_t min, int64_t max) {
        const DateBuckets& known = *known_;
        const bool only_counts = is_first_pass_ && !has_active_children_;
        credit_ += static_cast<int64_t>(times.size());
        for (size_t at = 0; at < times.size(); ++at) {
            uint32_t bucket = known.find(times.values[at]);
            if (bucket == kNoBucket) [[unlikely]] {
                bucket = learn_bucket(times.values[at], min, max);
                if (bucket == kNoBucket) continue;
            }
            if (only_counts) ++counts_[bucket];
            if (!only_counts) add(batch, times.rows[at], bucket);
        }
    }

    // Returns kNoBucket if the key is outside [min, max].
    uint32_t learn_bucket(int64_t time_ms, int64_t min, int64_t max) {
        credit_ -= kValuesPerMiss;
        const DateRounding::Stretch stretch = spec_.rounding.stretch(time_ms);
        if (stretch.key_ms < min || stretch.key_ms > max) return kNoBucket;
        const uint32_t bucket = table_.find_or_add(0, stretch.key_ms);
        need_buckets(table_.size());
        known_->remember(time_ms, stretch, bucket);
        return bucket;
    }

    static constexpr int64_t kValuesPerMiss = 8;  // With more misses, `known_` costs more than it saves.

    KeyTable table_;
    std::unique_ptr<BatchRounding> rounding_;
    std::optional<DateBuckets> known_;
    int64_t credit_ = 2 * DateBuckets::kCells * kValuesPerMiss;  // Once it is used up, `known_` is given up.
};

// Every owner has the same number of buckets, with consecutive numbers.
class FixedBucketsAggregator : public BucketAggregator {
 public:
    FixedBucketsAggregator(const Spec& spec, bool has_one_owner, Collection* collection, size_t width)
        : BucketAggregator(spec, has_one_owner, collection), width_(width) {}

    void write(uint32_t owner, std::string* out) final {
        for (size_t at = 0; at < width_; ++at) write_bucket(std::min<size_t>(owner * width_ + at, kNoBucket), out);
    }

 protected:
    void need_owners(const DocumentBatch& batch) { need_buckets(batch.owner_count * width_); }
    void add_to(const DocumentBatch& batch, uint32_t row, size_t position) {
        add(batch, row, batch.owners[row] * width_ + position);
    }

 private:
    const size_t width_;
};

class RangeAggregator final : public FixedBucketsAggregator {
 public:
    RangeAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : FixedBucketsAggregator(spec, has_one_owner, collection, spec.ranges.size()),
          ranges_(source_->binding().ranges) {}

 private:
    void route(const DocumentBatch& batch) override {
        need_owners(batch);
        const ValueBatch read = source_->read(batch.documents);
        for (size_t begin = 0, end = 0; begin < read.size(); begin = end) {
            while (end < read.size() && read.rows[end] == read.rows[begin]) ++end;
            budget_->work(ranges_.size() * (end - begin));
            for (size_t position = 0; position < ranges_.size(); ++position) {
                size_t at = begin;
                while (at < end && source_->to_double(read.values[at]) < ranges_[position].from) ++at;
                if (at < end && source_->to_double(read.values[at]) < ranges_[position].to) {
                    add_to(batch, read.rows[begin], position);
                }
            }
        }
    }

    const std::vector<Binding::Range>& ranges_;
};

// Serves `filter` and `filters`.
class FiltersAggregator final : public FixedBucketsAggregator {
 public:
    FiltersAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : FixedBucketsAggregator(spec, has_one_owner, collection,
                                 spec.filters.size() + (spec.other_bucket == true ? 1 : 0)) {
        constexpr size_t kFilterBytesUsual = 4096;
        budget_->reserve(spec.filters.size() * kFilterBytesUsual, kMemoryPurpose);
        for (const Json::Member& filter : spec.filters) {
            weights_.push_back(std::make_unique<Weight>(parse_query(filter.value, *collection->context.query),
                                                        *collection->context.reader, Scoring::kNone, budget_));
        }
    }

 private:
    void open_segment(size_t segment) override {
        for (const auto& weight : weights_) scorers_.push_back(weight->scorer(segment));
    }
    void close_segment() override { scorers_.clear(); }

    void route(const DocumentBatch& batch) override {
        need_owners(batch);
        budget_->work(batch.documents.size() * scorers_.size());
        for (uint32_t row = 0; row < batch.documents.size(); ++row) {
            bool is_other = spec_.other_bucket == true;
            for (size_t position = 0; position < scorers_.size(); ++position) {
                if (!scorers_[position]->matches(batch.documents[row])) continue;
                is_other = false;
                add_to(batch, row, position);
            }
            if (is_other) add_to(batch, row, scorers_.size());
        }
    }

    std::vector<std::unique_ptr<Weight>> weights_;
    std::vector<std::unique_ptr<Scorer>> scorers_;
};

// Serves `missing`, and those without a field, such as `global`, which take every document that they are given.
class MissingAggregator final : public FixedBucketsAggregator {
 public:
    MissingAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : FixedBucketsAggregator(spec, has_one_owner, collection, 1) {}

 private:
    void route(const DocumentBatch& batch) override {
        need_owners(batch);
        if (source_ == nullptr) {
            for (uint32_t row = 0; row < batch.documents.size(); ++row) add_to(batch, row, 0);
            return;
        }
        const ValueBatch read = source_->read(batch.documents);
        size_t at = 0;
        for (uint32_t row = 0; row < batch.documents.size(); ++row) {
            while (at < read.size() && read.rows[at] < row) ++at;
            if (at == read.size() || read.rows[at] != row) add_to(batch, row, 0);
        }
    }
};

}  // namespace

void round_to_buckets(const Spec& spec, const ValueSource& source, BatchRounding* rounding, std::span<int64_t> values) {
    if (rounding == nullptr) {
        for (int64_t& value : values) value = sortable_of(histogram_index(spec, source.to_double(value)));
        return;
    }
    if (source.binding().kind == ValueKind::kDouble) {
        for (int64_t& value : values) value = saturated_long(double_of_sortable(value));
    }
    rounding->round(values);
}

std::unique_ptr<Aggregator> make_bucket_aggregator(const Spec& spec, bool has_one_owner, Collection* collection) {
    if (spec.is_histogram()) return std::make_unique<HistogramAggregator>(spec, has_one_owner, collection);
    if (spec.is_range()) return std::make_unique<RangeAggregator>(spec, has_one_owner, collection);
    if (!spec.filters.empty()) return std::make_unique<FiltersAggregator>(spec, has_one_owner, collection);
    return std::make_unique<MissingAggregator>(spec, has_one_owner, collection);
}

}  // namespace sandstore::search::aggs

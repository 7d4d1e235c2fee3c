#include "search/aggregations/auto_date_histogram.h"

#include "search/aggregations/aggregator.h"
#include "search/base/error.h"

namespace sandstore::search::aggs {
namespace {

constexpr int64_t kSixtiethMultiples[] = {1, 5, 10, 30};
constexpr int64_t kHourMultiples[] = {1, 3, 12};
constexpr int64_t kDayMultiples[] = {1, 7};
constexpr int64_t kMonthMultiples[] = {1, 3};
constexpr int64_t kYearMultiples[] = {1, 5, 10, 20, 50, 100};

constexpr AutoInterval kAutoIntervals[] = {{CalendarUnit::kSecond, "second", 's', kMillisPerSecond, kSixtiethMultiples},
                                           {CalendarUnit::kMinute, "minute", 'm', kMillisPerMinute, kSixtiethMultiples},
                                           {CalendarUnit::kHour, "hour", 'h', kMillisPerHour, kHourMultiples},
                                           {CalendarUnit::kDay, "day", 'd', kMillisPerDay, kDayMultiples},
                                           {CalendarUnit::kMonth, "month", 'M', 30 * kMillisPerDay, kMonthMultiples},
                                           {CalendarUnit::kYear, "year", 'y', 365 * kMillisPerDay, kYearMultiples}};

int64_t time_of_value(const ValueSource& source, int64_t value) {
    const bool is_double = source.binding().kind == ValueKind::kDouble;
    return clamp_to_calendar(is_double ? saturated_long(double_of_sortable(value)) : value);
}

// The passes after the first: a date histogram in which each owner has its own unit.
class AutoDateBuckets final : public BucketAggregator {
 public:
    AutoDateBuckets(const Spec& spec, bool has_one_owner, Collection* collection)
        : BucketAggregator(spec, has_one_owner, collection), table_(budget_), known_(auto_intervals(spec).size()) {}

    void choose_interval(uint32_t owner, int64_t min_ms, int64_t max_ms) {
        const std::span<const AutoInterval> intervals = auto_intervals(spec_);
        grow_charged(&levels_, owner + 1, budget_);
        for (uint8_t& level = levels_[owner]; level + 1U < intervals.size(); ++level) {
            const DateRounding rounding = intervals[level].rounding(spec_);
            const int64_t span_ms = rounding.round(max_ms) - rounding.round(min_ms);
            if (span_ms <= intervals[level].buckets_max(spec_) * intervals[level].usual_ms) break;
        }
    }

    void write(uint32_t owner, std::string* out) override {
        const std::vector<uint32_t> buckets = table_.numbers_of(owner);
        ByteWriter writer(out);
        writer.varint(owner < levels_.size() ? levels_[owner] : 0);
        writer.varint(buckets.size());
        for (const uint32_t bucket : buckets) {
            Key{ValueKind::kLong, table_[bucket].key, {}}.encode(&writer);
            write_bucket(bucket, out);
        }
    }

 private:
    void route(const DocumentBatch& batch) override {
        const ValueBatch keys = source_->read(batch.documents);
        for (size_t at = 0; at < keys.size(); ++at) {
            const uint32_t owner = batch.owners[keys.rows[at]];
            if (owner >= levels_.size()) continue;
            std::optional<BatchRounding>& rounding = known_[levels_[owner]];
            if (!rounding) {
                budget_->reserve(BatchRounding::kMemoryBytesMax, kMemoryPurpose);
                rounding.emplace(auto_intervals(spec_)[levels_[owner]].rounding(spec_));
            }
            keys.values[at] = time_of_value(*source_, keys.values[at]);
            rounding->round(keys.values.subspan(at, 1));
            if (keys.repeats(at)) continue;
            const uint32_t bucket = table_.find_or_add(owner, keys.values[at]);
            need_buckets(table_.size());
            add(batch, keys.rows[at], bucket);
        }
    }

    KeyTable table_;
    std::vector<uint8_t> levels_;                      // By owner: a position in auto_intervals().
    std::vector<std::optional<BatchRounding>> known_;  // By that position.
};

// The first pass finds each owner's earliest and latest time.
class AutoDateAggregator final : public Aggregator {
 public:
    AutoDateAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : Aggregator(spec, collection), buckets_(spec, has_one_owner, collection) {
        collection->needs_more_passes = true;
        int64_t multiple = 1;
        for (const AutoInterval& interval : auto_intervals(spec)) {
            if (interval.unit != CalendarUnit::kYear) multiple = std::max(multiple, interval.multiples.back());
        }
        const int64_t size_max = static_cast<int64_t>(collection->context.buckets_max) / multiple;
        if (*spec.size > size_max) illegal_argument("buckets must be less than ", size_max);
    }

    void write(uint32_t owner, std::string* out) override { buckets_.write(owner, out); }

 private:
    struct Extent {
        int64_t min_ms = INT64_MAX;
        int64_t max_ms = INT64_MIN;
    };

    void collect_batch(const DocumentBatch& batch) override {
        if (has_intervals_) return buckets_.collect(batch);
        grow_charged(&extents_, batch.owner_count, budget_);
        const ValueBatch read = source_->read(batch.documents);
        for (size_t at = 0; at < read.size(); ++at) {
            Extent& extent = extents_[batch.owners[read.rows[at]]];
            const int64_t time_ms = time_of_value(*source_, read.values[at]);
            extent = {std::min(extent.min_ms, time_ms), std::max(extent.max_ms, time_ms)};
        }
    }

    bool finish_pass() override {
        if (std::exchange(has_intervals_, true)) return buckets_.end_pass();
        for (uint32_t owner = 0; owner < extents_.size(); ++owner) {
            const Extent& extent = extents_[owner];
            if (extent.min_ms <= extent.max_ms) buckets_.choose_interval(owner, extent.min_ms, extent.max_ms);
        }
        return true;
    }

    AutoDateBuckets buckets_;
    std::vector<Extent> extents_;  // By owner.
    bool has_intervals_ = false;
};

}  // namespace

std::span<const AutoInterval> auto_intervals(const Spec& spec) {
    const CalendarUnit shortest = spec.calendar_interval.value_or(CalendarUnit::kSecond);
    return {std::ranges::find(kAutoIntervals, shortest, &AutoInterval::unit), std::end(kAutoIntervals)};
}

CalendarUnit parse_minimum_interval(const std::string& name) {
    const auto* found = std::ranges::find(kAutoIntervals, name, &AutoInterval::name);
    if (found != std::end(kAutoIntervals)) return found->unit;
    illegal_argument("minimum_interval must be one of [second, minute, hour, day, month, year]");
}

std::unique_ptr<Aggregator> make_auto_date_aggregator(const Spec& spec, bool has_one_owner, Collection* collection) {
    return std::make_unique<AutoDateAggregator>(spec, has_one_owner, collection);
}

}  // namespace sandstore::search::aggs

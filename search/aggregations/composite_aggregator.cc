// The composite aggregation on a shard. The first pass finds and counts the first `size` keys after `after`, in memory
// that depends only on `size`. A second pass runs the sub-aggregations on those buckets.
#include <map>

#include "search/aggregations/aggregator.h"
#include "search/aggregations/geo.h"
#include "search/aggregations/result.h"
#include "search/base/error.h"
#include "search/query/query.h"

namespace sandstore::search::aggs {
namespace {

class CompositeAggregator final : public BucketAggregator {
 public:
    CompositeAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : BucketAggregator(spec, has_one_owner, collection), size_(*spec.size), tuple_(spec.sources.size()) {
        if (!has_one_owner) {
            illegal_argument("[composite] aggregation cannot be used with a parent aggregation of several buckets");
        }
        if (size_ > collection->context.buckets_max) too_many_buckets(collection->context.buckets_max, size_);
        for (const Spec& source_spec : spec.sources) {
            Source& source = sources_.emplace_back();
            source.spec = &source_spec;
            source.values = make_source(source_spec);
            source.kind = source.values->binding().kind;
            if (source_spec.type == Type::kHistogram) source.kind = ValueKind::kDouble;
            if (source_spec.type == Type::kDateHistogram) {
                budget_->reserve(BatchRounding::kMemoryBytesMax, kMemoryPurpose);
                source.rounding = std::make_unique<BatchRounding>(source_spec.rounding);
                source.kind = ValueKind::kLong;
            }
            if (!spec.after.is_null()) after_.push_back(parse_after(source, spec.after.get(source_spec.name)));
        }
        defer_children();
    }

    void write(uint32_t /*owner*/, std::string* out) override {
        ByteWriter writer(out);
        writer.varint(top_.size());
        for (uint32_t bucket = 0; bucket < top_.size(); ++bucket) {
            for (const Key& key : top_[bucket].keys) key.encode(&writer);
            write_bucket(bucket, out);
        }
    }

 private:
    struct Source {
        const Spec* spec = nullptr;
        std::unique_ptr<ValueSource> values;
        std::unique_ptr<BatchRounding> rounding;
        ValueKind kind = ValueKind::kNull;  // Of its keys.
        ValueBatch read = {};
        size_t begin = 0;  // The current document's values in `read`.
        size_t end = 0;
    };
    struct Counted {
        std::vector<Key> keys;
        uint32_t count;
    };
    // One key of one source within a segment, in a form that sorts in the order of the response. The first number is 0,
    // or -1 or 1 for a missing value. The second is Key::number or position_of() a string, inverted if descending.
    using Slot = std::pair<int64_t, int64_t>;
    using Tuple = std::vector<Slot>;

    Key parse_after(const Source& source, const Json& value) const {
        const Binding& binding = source.values->binding();
        if (value.is_null()) return {};
        if (source.spec->is_grid()) return {ValueKind::kLong, parse_tile(*source.spec, value.text()), {}};
        // Another index may map the field. Here only its place relative to the missing bucket matters.
        if (binding.origin == Binding::Origin::kUnmapped) return {source.kind, 0, {}};
        if (source.kind == ValueKind::kString && !value.is_string()) {
            illegal_argument("invalid value, expected string, got ", value.is_bool() ? "Boolean" : "Integer");
        }
        const ValueFormat format = value.is_number() ? ValueFormat() : binding.format;
        Key key = format.parse(value.text(), source.kind, collection_->context.query->now_ms);
        if (key.kind == source.kind) return key;
        if (source.kind == ValueKind::kDouble) return Key::of_double(key.as_double());
        const double whole = source.spec->is_descending ? std::ceil(key.as_double()) : std::floor(key.as_double());
        return {ValueKind::kLong, saturated_long(whole), {}};
    }

    static Slot missing_slot(const Spec& source) {
        return {source.is_missing_last.value_or(source.is_descending) ? 1 : -1, 0};
    }
    static Slot value_slot(const Spec& source, int64_t number) { return {0, source.is_descending ? ~number : number}; }

    Tuple tuple_of(const std::vector<Key>& keys) {
        Tuple tuple;
        for (size_t at = 0; at < keys.size(); ++at) {
            const Source& source = sources_[at];
            const Key& key = keys[at];
            const int64_t number = key.kind == ValueKind::kString ? source.values->position_of(key.text) : key.number;
            tuple.push_back(key.kind == ValueKind::kNull ? missing_slot(*source.spec)
                                                         : value_slot(*source.spec, number));
        }
        return tuple;
    }

    std::vector<Key> keys_of(const Tuple& tuple) {
        std::vector<Key> keys(tuple.size());
        for (size_t at = 0; at < tuple.size(); ++at) {
            if (tuple[at].first != 0) continue;
            const Source& source = sources_[at];
            const int64_t number = value_slot(*source.spec, tuple[at].second).second;
            keys[at].kind = source.kind;
            if (source.kind == ValueKind::kString) {
                keys[at].text = source.values->text(number / 2);
            } else {
                keys[at].number = number;
            }
        }
        return keys;
    }

    // Generous enough for the tuple, its node and its keys, of which two sets exist while a segment's are merged.
    size_t bucket_bytes() const { return 192 + sources_.size() * (sizeof(Slot) + 2 * sizeof(Key)); }

    void open_segment(size_t segment) override {
        for (Source& source : sources_) source.values->open(*segment_at(segment).reader);
        segment_after_ = tuple_of(after_);
        segment_last_.clear();
        if (!top_.empty() && (top_.size() == size_ || !is_first_pass_)) segment_last_ = tuple_of(top_.back().keys);
        segment_top_.clear();
        if (is_first_pass_) return;
        budget_->work(top_.size());
        for (uint32_t bucket = 0; bucket < top_.size(); ++bucket) segment_top_[tuple_of(top_[bucket].keys)] = bucket;
    }

    void route(const DocumentBatch& batch) override {
        for (Source& source : sources_) {
            source.read = source.values->read(batch.documents);
            source.end = 0;
            if (source.spec->is_histogram()) {
                round_to_buckets(*source.spec, *source.values, source.rounding.get(), source.read.values);
            }
            if (source.spec->is_grid()) round_to_cells(*source.spec, source.read);
            for (int64_t& value : source.read.values) {
                if (source.kind == ValueKind::kString) value = 2 * value + 1;
                if (source.spec->type == Type::kHistogram) {
                    value = sortable_of(histogram_key(*source.spec, double_of_sortable(value)));
                }
            }
        }
        for (uint32_t row = 0; row < batch.documents.size(); ++row) {
            bool has_key = true;
            for (Source& source : sources_) {
                source.begin = source.end;
                while (source.end < source.read.size() && source.read.rows[source.end] == row) ++source.end;
                while (source.begin < source.end && source.spec->is_grid() &&
                       source.read.values[source.begin] == kNoTile)
                    ++source.begin;
                if (source.begin == source.end && !source.spec->missing_bucket) has_key = false;
            }
            if (has_key) visit(batch, row, 0, !after_.empty());
        }
    }

    // Visits the combinations of the document's values in order, and returns false at the first that comes after the
    // page. `is_at_after`: the slots before `level` equal those of `after`.
    bool visit(const DocumentBatch& batch, uint32_t row, size_t level, bool is_at_after) {
        if (level == sources_.size()) return is_at_after || take(batch, row);
        const Source& source = sources_[level];
        const size_t count = source.end - source.begin;
        budget_->work(count + 1);
        for (size_t step = 0; step < std::max<size_t>(count, 1); ++step) {
            const size_t at = source.spec->is_descending ? source.end - 1 - step : source.begin + step;
            if (count > 0 && source.read.repeats(at)) continue;
            tuple_[level] = count == 0 ? missing_slot(*source.spec) : value_slot(*source.spec, source.read.values[at]);
            if (is_at_after && tuple_[level] < segment_after_[level]) continue;
            if (!visit(batch, row, level + 1, is_at_after && tuple_[level] == segment_after_[level])) return false;
        }
        return true;
    }

    bool take(const DocumentBatch& batch, uint32_t row) {
        if (!segment_last_.empty() && segment_last_ < tuple_) return false;
        if (!is_first_pass_) {
            if (const auto found = segment_top_.find(tuple_); found != segment_top_.end())
                add(batch, row, found->second);
            return true;
        }
        ++segment_top_[tuple_];
        if (segment_top_.size() > size_) {
            segment_top_.erase(std::prev(segment_top_.end()));
            segment_last_ = segment_top_.rbegin()->first;
        } else if (segment_top_.size() > charged_buckets_) {
            budget_->reserve(bucket_bytes(), kMemoryPurpose);
            ++charged_buckets_;
        }
        return true;
    }

    // A key among the shard's first is among the first of every segment that has it, so the counts are exact.
    void close_segment() override {
        if (!is_first_pass_) return;
        std::vector<Counted> merged;
        auto old = top_.begin();
        uint64_t bytes = 0;
        const auto keep = [&](Counted counted) {
            if (merged.size() == size_) return;
            uint64_t more = bucket_bytes();
            for (const Key& key : counted.keys) more += 2 * key.text.size();
            budget_->reserve(more, kMemoryPurpose);
            bytes += more;
            merged.push_back(std::move(counted));
        };
        budget_->work(top_.size() + segment_top_.size());
        for (const auto& [tuple, count] : segment_top_) {
            Counted next = {keys_of(tuple), count};
            while (old != top_.end() && compare_composite_keys(spec_, old->keys, next.keys) < 0)
                keep(std::move(*old++));
            if (old != top_.end() && compare_composite_keys(spec_, old->keys, next.keys) == 0)
                next.count += old++->count;
            keep(std::move(next));
        }
        while (old != top_.end()) keep(std::move(*old++));
        top_ = std::move(merged);
        budget_->release(std::exchange(top_bytes_, bytes));
    }

    void end_first_pass() override {
        need_buckets(top_.size());
        for (size_t bucket = 0; bucket < top_.size(); ++bucket) counts_[bucket] = top_[bucket].count;
    }

    const size_t size_;
    std::vector<Source> sources_;
    std::vector<Key> after_;    // Empty: from the start.
    std::vector<Counted> top_;  // Sorted. The position is the number of the bucket.
    uint64_t top_bytes_ = 0;
    size_t charged_buckets_ = 0;

    Tuple tuple_;
    Tuple segment_after_;
    Tuple segment_last_;                     // No later key can be on the page. Empty: not known yet.
    std::map<Tuple, uint32_t> segment_top_;  // Counts in the first pass, and buckets afterwards.
};

}  // namespace

std::unique_ptr<Aggregator> make_composite_aggregator(const Spec& spec, bool has_one_owner, Collection* collection) {
    return std::make_unique<CompositeAggregator>(spec, has_one_owner, collection);
}

}  // namespace sandstore::search::aggs

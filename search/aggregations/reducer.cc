// Merges the shards' encoded results. Sub-aggregations are decoded only for the buckets that are kept.
#include <algorithm>
#include <numeric>

#include "search/aggregations/auto_date_histogram.h"
#include "search/aggregations/digest.h"
#include "search/aggregations/distinct_counter.h"
#include "search/aggregations/geo.h"
#include "search/aggregations/result.h"
#include "search/base/error.h"

namespace sandstore::search::aggs {
namespace {

using Parts = std::vector<std::string_view>;

// A bucket before its sub-aggregations are reduced.
struct MergedBucket {
    Bucket bucket;
    Parts children;
};
constexpr size_t kMergedBucketBytes = sizeof(MergedBucket) + 64;

Result reduce(const Spec& spec, const Parts& parts, Reduction* reduction);

// Charges a Budget for memory that is freed at the end of a scope.
class TemporaryCharge {
 public:
    explicit TemporaryCharge(Budget* budget) : budget_(budget) {}
    ~TemporaryCharge() { budget_->release(bytes_); }
    TemporaryCharge(const TemporaryCharge&) = delete;
    TemporaryCharge& operator=(const TemporaryCharge&) = delete;

    void add(uint64_t bytes) {
        budget_->work(1);
        budget_->reserve(bytes, kMemoryPurpose);
        bytes_ += bytes;
    }
    void remove(uint64_t bytes) {
        budget_->release(bytes);
        bytes_ -= bytes;
    }

 private:
    Budget* budget_;
    uint64_t bytes_ = 0;
};

void read_bucket(ByteReader* in, MergedBucket* merged) {
    merged->bucket.count += static_cast<uint32_t>(in->varint());
    if (const std::string_view children = in->string(); !children.empty()) merged->children.push_back(children);
}

// Each part's first string, which is removed from it.
Parts take_child(Parts* parts) {
    Parts child;
    child.reserve(parts->size());
    for (std::string_view& part : *parts) {
        ByteReader in(part);
        child.push_back(in.string());
        part = in.rest();
    }
    return child;
}

// Reorders `buckets` by `is_before`, which compares their positions. Ties keep their order.
void sort_buckets(std::vector<MergedBucket>* buckets, const std::function<bool(size_t, size_t)>& is_before) {
    std::vector<size_t> positions(buckets->size());
    std::iota(positions.begin(), positions.end(), 0);
    std::stable_sort(positions.begin(), positions.end(), is_before);
    std::vector<MergedBucket> sorted;
    sorted.reserve(buckets->size());
    for (const size_t position : positions) sorted.push_back(std::move((*buckets)[position]));
    *buckets = std::move(sorted);
}

// Reduces an aggregation with several buckets.
class BucketReducer {
 public:
    BucketReducer(const Spec& spec, Reduction* reduction)
        : spec_(spec),
          binding_(reduction->bindings[spec.id]),
          reduction_(reduction),
          charge_(reduction->options.budget) {
        result_.spec = &spec;
    }

    Result run(const Parts& parts) {
        if (spec_.is_terms()) {
            merge_terms(parts);
        } else if (spec_.type == Type::kAutoDateHistogram) {
            merge_auto_histogram(parts);
        } else if (spec_.is_grid()) {
            merge_terms(parts);
            for (MergedBucket& merged : buckets_) {
                merged.bucket.key = {ValueKind::kString, 0, cell_name(spec_, merged.bucket.key.number)};
            }
        } else if (spec_.is_histogram()) {
            merge_histogram(parts);
        } else if (spec_.type == Type::kComposite) {
            merge_composite(parts);
        } else {
            merge_listed(parts);
        }
        check_room(buckets_.size());
        reduction_->bucket_count += buckets_.size();
        result_.buckets.reserve(buckets_.size());
        for (MergedBucket& merged : buckets_) {
            size_t bytes = sizeof(Bucket) + merged.bucket.key.text.size();
            for (const Key& key : merged.bucket.keys) bytes += sizeof(Key) + key.text.size();
            reduction_->options.budget->reserve(bytes, kMemoryPurpose);
            merged.bucket.children = reduce_children(spec_, merged.children, reduction_);
            result_.buckets.push_back(std::move(merged.bucket));
        }
        for (size_t at = 0; at < spec_.children.size(); ++at) {
            const Spec& child = spec_.children[at];
            if (child.is_pipeline() && !child.is_sibling_pipeline()) run_parent_pipeline(at, &result_, *reduction_);
        }
        return std::move(result_);
    }

 private:
    void check_room(size_t count) const {
        const size_t total = reduction_->bucket_count + count;
        if (total > reduction_->options.buckets_max) too_many_buckets(reduction_->options.buckets_max, total);
    }

    MergedBucket& add_bucket() {
        charge_.add(kMergedBucketBytes);
        return buckets_.emplace_back();
    }

    // Where one index has integers and another has doubles, all keys are doubles.
    Key read_key(const Spec& source, ByteReader* in) {
        Key key = Key::decode(in);
        charge_.add(key.text.size());
        const bool widens = source.type == Type::kTerms && reduction_->bindings[source.id].kind == ValueKind::kDouble;
        return widens && key.kind == ValueKind::kLong ? Key::of_double(key.as_double()) : key;
    }

    // Adds one shard's buckets. `buckets_` then has each key once, and is in the order of keys.
    void merge_shard(ByteReader* in, int64_t error) {
        const size_t old_size = buckets_.size();
        for (size_t left = in->count(); left > 0; --left) {
            MergedBucket& merged = add_bucket();
            if (spec_.sources.empty()) merged.bucket.key = read_key(spec_, in);
            for (const Spec& source : spec_.sources) merged.bucket.keys.push_back(read_key(source, in));
            merged.bucket.error = error;
            read_bucket(in, &merged);
        }
        unmerged_ += buckets_.size() - old_size;
        // Combining whenever the list has doubled bounds both the memory and the work for many shards.
        if (old_size > 0 && 2 * unmerged_ >= buckets_.size()) combine();
    }

    int compare(const Bucket& a, const Bucket& b) const {
        return spec_.sources.empty() ? compare_keys(a.key, b.key) : compare_composite_keys(spec_, a.keys, b.keys);
    }

    void combine() {
        if (std::exchange(unmerged_, 0) == 0) return;
        sort_buckets(&buckets_,
                     [&](size_t a, size_t b) { return compare(buckets_[a].bucket, buckets_[b].bucket) < 0; });
        size_t size = 0;
        for (MergedBucket& next : buckets_) {
            if (size == 0 || compare(buckets_[size - 1].bucket, next.bucket) != 0) {
                if (&next != &buckets_[size]) buckets_[size] = std::move(next);
                ++size;
                continue;
            }
            MergedBucket& kept = buckets_[size - 1];
            kept.bucket.count += next.bucket.count;
            kept.bucket.error += next.bucket.error;
            kept.children.insert(kept.children.end(), next.children.begin(), next.children.end());
            charge_.remove(kMergedBucketBytes - 2 * sizeof(std::string_view));
        }
        buckets_.resize(size);
    }

    void drop_small_buckets() {
        std::erase_if(buckets_, [&](const MergedBucket& merged) { return merged.bucket.count < spec_.min_doc_count; });
    }

    double order_value(const MergedBucket& merged, const SortCriterion& criterion) {
        const Spec* spec = &spec_;
        MergedBucket at;
        at.bucket.count = merged.bucket.count;
        if (!criterion.children.empty()) at.children = merged.children;
        for (const size_t position : criterion.children) {
            Parts parts;
            for (size_t skipped = 0; skipped <= position; ++skipped) parts = take_child(&at.children);
            spec = &spec->children[position];
            if (!spec->is_single_bucket()) return value_of(reduce(*spec, parts, reduction_), criterion.value_name);
            at = {};
            for (const std::string_view part : parts) {
                ByteReader in(part);
                read_bucket(&in, &at);
            }
        }
        return static_cast<double>(at.bucket.count);
    }

    // The buckets are in the order of their keys, so their positions stand for those.
    void apply_order() {
        const size_t width = spec_.order.size() - 1;
        const bool is_descending = spec_.order.back().is_descending;
        if (width == 0 && !is_descending) return;
        charge_.add(buckets_.size() * width * sizeof(double));
        std::vector<double> metrics;
        for (const MergedBucket& merged : buckets_) {
            for (size_t at = 0; at < width; ++at) metrics.push_back(order_value(merged, spec_.order[at]));
        }
        sort_buckets(&buckets_, [&](size_t a, size_t b) {
            for (size_t at = 0; at < width; ++at) {
                const int order =
                    compare_metrics(metrics[a * width + at], metrics[b * width + at], spec_.order[at].is_descending);
                if (order != 0) return order < 0;
            }
            return is_descending ? b < a : a < b;
        });
    }

    void merge_terms(const Parts& parts) {
        int64_t total_error = 0;
        for (const std::string_view part : parts) {
            ByteReader in(part);
            const int64_t error = std::clamp<int64_t>(in.signed_varint(), -1, UINT32_MAX);
            total_error = error < 0 || total_error < 0 ? -1 : total_error + error;
            result_.other_count += static_cast<int64_t>(in.varint() & (INT64_MAX >> 16));
            merge_shard(&in, error);
        }
        combine();
        drop_small_buckets();
        apply_order();
        for (; static_cast<int64_t>(buckets_.size()) > *spec_.size; buckets_.pop_back()) {
            result_.other_count += buckets_.back().bucket.count;
        }
        // A term may lack the documents of the shards that did not return it.
        for (MergedBucket& merged : buckets_)
            merged.bucket.error = total_error < 0 ? -1 : total_error - merged.bucket.error;
        result_.error = parts.size() == 1 && total_error > 0 ? 0 : total_error;
    }

    void merge_histogram(const Parts& parts) {
        for (const std::string_view part : parts) {
            ByteReader in(part);
            merge_shard(&in, 0);
        }
        combine();
        drop_small_buckets();
        if (spec_.min_doc_count == 0) fill_gaps();
        check_room(buckets_.size());
        apply_order();
        if (spec_.type == Type::kDateHistogram) return;
        for (MergedBucket& merged : buckets_) {
            merged.bucket.key = Key::of_double(histogram_key(spec_, merged.bucket.key.as_double()));
        }
    }

    int64_t next_histogram_key(int64_t key) const {
        if (spec_.type == Type::kDateHistogram) return spec_.rounding.next(key);
        // Beyond 2^53, the next double is further away than 1.
        return key == INT64_MAX ? key : std::max(sortable_of(double_of_sortable(key) + 1), key + 1);
    }

    void fill_gaps() {
        const Binding::Bounds& bounds = binding_.extended_bounds;
        if (buckets_.empty() && (!bounds.min || !bounds.max)) return;
        std::vector<MergedBucket> filled = std::exchange(buckets_, {});
        int64_t key = bounds.min.value_or(INT64_MAX);
        const auto fill_before = [&](int64_t end) {
            for (; key < end; key = next_histogram_key(key)) {
                check_room(buckets_.size() + 1);
                add_bucket().bucket.key = {
                    spec_.type == Type::kHistogram ? ValueKind::kDouble : ValueKind::kLong, key, {}};
            }
        };
        for (MergedBucket& merged : filled) {
            fill_before(merged.bucket.key.number);
            key = next_histogram_key(merged.bucket.key.number);
            buckets_.push_back(std::move(merged));
        }
        if (bounds.max) fill_before(std::min(*bounds.max, INT64_MAX - 1) + 1);
    }

    // Rounds the keys, and returns how many buckets they span, or `limit` + 1 if those are more.
    int64_t round_keys(const DateRounding& rounding, int64_t limit) {
        for (MergedBucket& merged : buckets_) merged.bucket.key.number = rounding.round(merged.bucket.key.number);
        unmerged_ = buckets_.size();
        combine();
        if (buckets_.empty()) return 0;
        int64_t count = 0;
        const int64_t last = buckets_.back().bucket.key.number;
        for (int64_t key = buckets_[0].bucket.key.number; key <= last && count <= limit; key = rounding.next(key))
            ++count;
        reduction_->options.budget->work(count + buckets_.size());
        return count;
    }

    void merge_auto_histogram(const Parts& parts) {
        const std::span<const AutoInterval> intervals = auto_intervals(spec_);
        size_t level = 0;
        for (const std::string_view part : parts) {
            ByteReader in(part);
            level = std::max<size_t>(level, std::min<uint64_t>(in.varint(), intervals.size() - 1));
            merge_shard(&in, 0);
        }
        int64_t count = 0;
        for (;; ++level) {
            count = round_keys(intervals[level].rounding(spec_), intervals[level].buckets_max(spec_));
            if (count <= intervals[level].buckets_max(spec_) || level + 1 == intervals.size()) break;
        }
        const AutoInterval& interval = intervals[level];
        const auto fits =
            std::ranges::find_if(interval.multiples, [&](int64_t joined) { return count <= joined * *spec_.size; });
        const int64_t multiple = fits != interval.multiples.end() ? *fits : 1;
        result_.json = str_cat('"', multiple, interval.letter, '"');
        const DateRounding rounding = interval.rounding(spec_);
        const std::vector<MergedBucket> filled = std::exchange(buckets_, {});
        int64_t key = filled.empty() ? 0 : filled[0].bucket.key.number;
        int64_t place = 0;
        for (const MergedBucket& merged : filled) {
            for (; key <= merged.bucket.key.number; key = rounding.next(key)) {
                if (place++ % multiple != 0) continue;
                check_room(buckets_.size() + 1);
                add_bucket().bucket.key = {ValueKind::kLong, key, {}};
            }
            MergedBucket& joined = buckets_.back();
            joined.bucket.count += merged.bucket.count;
            joined.children.insert(joined.children.end(), merged.children.begin(), merged.children.end());
        }
    }

    void merge_composite(const Parts& parts) {
        for (const std::string_view part : parts) {
            ByteReader in(part);
            merge_shard(&in, 0);
            if (unmerged_ == 0) buckets_.resize(std::min<size_t>(buckets_.size(), *spec_.size));
        }
        combine();
        buckets_.resize(std::min<size_t>(buckets_.size(), *spec_.size));
        if (!buckets_.empty()) result_.json = render_composite_key(spec_, buckets_.back().bucket, *reduction_);
    }

    std::string range_name(size_t position) const {
        if (spec_.ranges[position].key) return *spec_.ranges[position].key;
        const auto text = [&](double bound) { return std::isinf(bound) ? "*" : binding_.format.format(bound); };
        return str_cat(text(binding_.ranges[position].from), "-", text(binding_.ranges[position].to));
    }

    void merge_listed(const Parts& parts) {
        const size_t count = spec_.ranges.size() + spec_.filters.size() + (spec_.other_bucket == true ? 1 : 0);
        check_room(count);
        for (size_t at = 0; at < count; ++at) {
            Key& key = add_bucket().bucket.key;
            key = {ValueKind::kString, static_cast<int64_t>(at), {}};
            if (spec_.is_range()) {
                key.text = range_name(at);
            } else {
                key.text =
                    at < spec_.filters.size() ? spec_.filters[at].key : spec_.other_bucket_key.value_or("_other_");
            }
        }
        for (const std::string_view part : parts) {
            ByteReader in(part);
            for (MergedBucket& merged : buckets_) read_bucket(&in, &merged);
        }
        if (!spec_.is_range() || spec_.type == Type::kGeoDistance) return;  // These keep the order of the request.
        sort_buckets(&buckets_, [&](size_t a, size_t b) {
            const std::vector<Binding::Range>& ranges = binding_.ranges;
            return ranges[a].from != ranges[b].from ? ranges[a].from < ranges[b].from : ranges[a].to < ranges[b].to;
        });
    }

    const Spec& spec_;
    const Binding& binding_;
    Reduction* reduction_;
    TemporaryCharge charge_;
    std::vector<MergedBucket> buckets_;
    size_t unmerged_ = 0;  // The buckets at the end that combine() has not seen.
    Result result_;
};

Result reduce(const Spec& spec, const Parts& parts, Reduction* reduction) {
    if (spec.is_multi_bucket()) return BucketReducer(spec, reduction).run(parts);
    Budget* budget = reduction->options.budget;
    Result result;
    result.spec = &spec;
    if (spec.type == Type::kTopHits) {
        if (reduction->options.top_hits == nullptr) unsupported("[top_hits] in this request");
        result.json = reduction->options.top_hits->merge(spec.top_hits, parts).dump();
        budget->reserve(result.json.size(), kMemoryPurpose);
        return result;
    }
    if (spec.is_geo_metric()) {
        result.json = reduce_points(spec, parts);
        budget->reserve(result.json.size(), kMemoryPurpose);
        return result;
    }
    MergedBucket merged;
    Digest digest;
    DistinctCounter distinct;
    for (const std::string_view part : parts) {
        ByteReader in(part);
        budget->work(spec.is_single_bucket() ? 1 : part.size() / sizeof(double));
        if (spec.is_single_bucket()) read_bucket(&in, &merged);
        if (spec.is_stats()) result.stats.merge(in.fixed<Stats>());
        if (spec.is_percentiles()) digest.merge(&in, spec, budget);
        if (spec.type == Type::kCardinality) distinct.merge(&in, spec, budget);
    }
    if (spec.is_single_bucket()) {
        budget->reserve(sizeof(Bucket), kMemoryPurpose);
        merged.bucket.children = reduce_children(spec, merged.children, reduction);
        result.buckets.push_back(std::move(merged.bucket));
    }
    if (spec.is_percentiles()) result.values = digest.evaluate(spec, spec.percents);
    if (spec.type == Type::kCardinality) result.values = {static_cast<double>(distinct.count())};
    budget->release(digest.memory_bytes() + distinct.memory_bytes());
    budget->reserve(result.values.size() * sizeof(double), kMemoryPurpose);
    return result;
}

}  // namespace

std::vector<Result> reduce_children(const Spec& parent, const Parts& parts, Reduction* reduction) {
    std::vector<Result> results;
    if (parent.children.empty()) return results;
    reduction->options.budget->reserve(parent.children.size() * sizeof(Result), kMemoryPurpose);
    reduction->options.budget->work(parent.children.size());
    results.reserve(parent.children.size());
    Parts rest = parts;
    for (const Spec& child : parent.children) {
        if (child.is_sibling_pipeline()) {
            results.push_back(run_sibling_pipeline(child, parent, results, *reduction));
        } else {
            results.push_back(child.is_pipeline() ? Result() : reduce(child, take_child(&rest), reduction));
        }
    }
    return results;
}

void too_many_buckets(size_t buckets_max, size_t count) {
    Error error(
        503, "too_many_buckets_exception",
        str_cat("Trying to create too many buckets. Must be less than or equal to: [", buckets_max, "] but was [",
                count, "]. This limit can be set by changing the [search.max_buckets] cluster level setting."));
    error.with("max_buckets", buckets_max);
    throw Error(std::move(error));
}

}  // namespace sandstore::search::aggs

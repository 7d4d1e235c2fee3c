// The multi_terms aggregation on a shard: a bucket for each combination of a document's values in several fields.
// Sub-aggregations run in a second pass, and only on the top buckets.
#include "search/aggregations/aggregator.h"
#include "search/aggregations/term_filter.h"

namespace sandstore::search::aggs {
namespace {

class MultiTermsAggregator final : public BucketAggregator {
 public:
    MultiTermsAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : BucketAggregator(spec, has_one_owner, collection), strings_(budget_), top_(budget_) {
        columns_.reserve(spec.sources.size());
        for (const Spec& source : spec.sources) {
            std::unique_ptr<ValueSource> values = make_source(source);
            const TermFilter filter(source, values->binding(), *collection->context.query);
            columns_.push_back({std::move(values), filter, KeyTable(budget_)});
        }
        defer_children();
    }

    void write(uint32_t owner, std::string* out) override {
        const std::vector<uint32_t> places = top_.numbers_of(owner);
        const auto bucket_at = [&](uint32_t place) { return static_cast<uint32_t>(top_[place].key); };
        int64_t error = 0;  // As for terms.
        if (static_cast<int64_t>(places.size()) == spec_.shard_size && spec_.order.size() > 1) {
            const bool is_by_count = spec_.order[0].by == SortCriterion::By::kCount && spec_.order[0].is_descending;
            error = is_by_count ? int64_t{count_of(bucket_at(places.back()))} : -1;
        }
        ByteWriter writer(out);
        writer.signed_varint(error);
        writer.varint(owner < other_counts_.size() ? other_counts_[owner] : 0);
        writer.varint(places.size());
        for (const uint32_t place : places) {
            const std::vector<int64_t> terms = terms_of(bucket_at(place));
            for (size_t at = 0; at < terms.size(); ++at) {
                Key key = {columns_[at].source->binding().kind, terms[at], {}};
                if (key.kind == ValueKind::kString) key.text = strings_[terms[at]];
                budget_->reserve(sizeof(Key) + key.text.size(), kMemoryPurpose);
                key.encode(&writer);
            }
            write_bucket(bucket_at(place), out);
        }
    }

 private:
    struct Column {
        std::unique_ptr<ValueSource> source;
        TermFilter filter;
        // Numbers the combinations up to this column. Its owners are the numbers of the column before, or for the
        // first one the parent's buckets. The last column's numbers are the buckets.
        KeyTable combinations;
        std::vector<uint32_t> by_ordinal = {};  // For the open segment: one more than the string's number, or 0.
        ValueBatch batch = {};
        size_t begin = 0;  // The current document's values in `batch`.
        size_t end = 0;
    };
    static constexpr uint32_t kExcluded = UINT32_MAX;

    void open_segment(size_t segment) override {
        for (Column& column : columns_) {
            column.source->open(*segment_at(segment).reader);
            column.by_ordinal.clear();
        }
    }

    // Returns false for an excluded value.
    bool to_term(Column* column, int64_t* value) {
        if (!column->source->is_string()) return column->filter.accepts_all() || column->filter.accepts(*value);
        uint32_t& known = column->by_ordinal[*value];
        if (known == 0) {
            const std::string_view text = column->source->text(*value);
            known = column->filter.accepts(text) ? strings_.find_or_add(text) + 1 : kExcluded;
        }
        *value = known - 1;
        return known != kExcluded;
    }

    void route(const DocumentBatch& batch) override {
        for (Column& column : columns_) {
            column.source->set_scores(batch.scores);
            column.batch = column.source->read(batch.documents);
            // A script's strings get their ordinals as they are read.
            if (column.source->is_string()) grow_charged(&column.by_ordinal, column.source->ordinal_count(), budget_);
            column.end = 0;
        }
        for (uint32_t row = 0; row < batch.documents.size(); ++row) {
            for (Column& column : columns_) {
                column.begin = column.end;
                while (column.end < column.batch.size() && column.batch.rows[column.end] == row) ++column.end;
            }
            combine(batch, row, 0, batch.owners[row]);
        }
    }

    void combine(const DocumentBatch& batch, uint32_t row, size_t position, uint32_t so_far) {
        if (position == columns_.size()) {
            if (is_first_pass_) need_buckets(so_far + 1);
            if (is_first_pass_ || is_selected_[so_far] != 0) add(batch, row, so_far);
            return;
        }
        Column& column = columns_[position];
        budget_->work(column.end - column.begin);
        for (size_t at = column.begin; at < column.end; ++at) {
            int64_t term = column.batch.values[at];
            if (column.batch.repeats(at) || !to_term(&column, &term)) continue;
            KeyTable& table = column.combinations;
            const uint32_t next = is_first_pass_ ? table.find_or_add(so_far, term) : table.find(so_far, term);
            if (next != kNoBucket) combine(batch, row, position + 1, next);
        }
    }

    std::vector<int64_t> terms_of(uint32_t bucket, uint32_t* owner = nullptr) const {
        std::vector<int64_t> terms(columns_.size());
        for (size_t at = columns_.size(); at-- > 0;) {
            terms[at] = columns_[at].combinations[bucket].key;
            bucket = columns_[at].combinations[bucket].owner;
        }
        if (owner != nullptr) *owner = bucket;
        return terms;
    }

    // Compares two combinations of one owner by their terms up to the column before `end`.
    int compare_terms(uint32_t a, uint32_t b, size_t end) const {
        if (a == b) return 0;
        const Column& column = columns_[end - 1];
        const KeyTable::Entry& left = column.combinations[a];
        const KeyTable::Entry& right = column.combinations[b];
        if (left.owner != right.owner) return compare_terms(left.owner, right.owner, end - 1);
        return column.source->is_string() ? strings_[left.key].compare(strings_[right.key])
                                          : compare_values(left.key, right.key);
    }

    void end_first_pass() override {
        const size_t width = spec_.order.size() - 1;
        std::vector<std::vector<uint32_t>> by_owner;
        std::vector<double> metrics;
        grow_charged(&metrics, counts_.size() * width, budget_);
        grow_charged(&is_selected_, counts_.size(), budget_);
        budget_->reserve(counts_.size() * sizeof(uint32_t), kMemoryPurpose);
        budget_->work(counts_.size() * columns_.size());
        for (uint32_t bucket = 0; bucket < counts_.size(); ++bucket) {
            uint32_t owner = 0;
            terms_of(bucket, &owner);
            grow_charged(&by_owner, owner + 1, budget_);
            grow_charged(&other_counts_, owner + 1, budget_);
            other_counts_[owner] += counts_[bucket];
            if (counts_[bucket] >= spec_.shard_min_doc_count) by_owner[owner].push_back(bucket);
            for (size_t at = 0; at < width; ++at)
                metrics[bucket * width + at] = order_value(bucket, spec_.order[at], 0);
        }
        const auto is_before = [&](uint32_t a, uint32_t b) {
            for (size_t at = 0; at < width; ++at) {
                const bool is_descending = spec_.order[at].is_descending;
                const int order = compare_metrics(metrics[a * width + at], metrics[b * width + at], is_descending);
                if (order != 0) return order < 0;
            }
            const int order = compare_terms(a, b, columns_.size());
            return spec_.order.back().is_descending ? order > 0 : order < 0;
        };
        for (uint32_t owner = 0; owner < by_owner.size(); ++owner) {
            std::vector<uint32_t>& buckets = by_owner[owner];
            const auto end = buckets.begin() + std::min<int64_t>(std::ssize(buckets), spec_.shard_size);
            std::partial_sort(buckets.begin(), end, buckets.end(), is_before);
            for (auto at = buckets.begin(); at != end; ++at) {
                top_.find_or_add(owner, *at);
                is_selected_[*at] = 1;
                other_counts_[owner] -= counts_[*at];
            }
        }
    }

    StringTable strings_;
    std::vector<Column> columns_;
    KeyTable top_;                       // Each owner's first `shard_size` buckets, in order.
    std::vector<uint8_t> is_selected_;   // By bucket.
    std::vector<int64_t> other_counts_;  // By owner.
};

}  // namespace

std::unique_ptr<Aggregator> make_multi_terms_aggregator(const Spec& spec, bool has_one_owner, Collection* collection) {
    return std::make_unique<MultiTermsAggregator>(spec, has_one_owner, collection);
}

}  // namespace sandstore::search::aggs

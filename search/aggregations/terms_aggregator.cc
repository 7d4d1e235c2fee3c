// The terms aggregation on a shard. A term is a column's number, or for strings a number that is the same in all
// segments. Each string is looked up in a segment's dictionary at most once in a pass.
#include <array>

#include "search/aggregations/aggregator.h"
#include "search/aggregations/term_filter.h"
#include "search/mapping/field.h"

namespace sandstore::search::aggs {
namespace {

// With more terms than this, running sub-aggregations on all of them costs more than a second pass does.
constexpr uint64_t kTermsInOnePassMax = 1024;

class TermsAggregator final : public BucketAggregator {
 public:
    TermsAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : BucketAggregator(spec, has_one_owner, collection),
          has_one_owner_(has_one_owner),
          filter_(spec, source_->binding(), *collection->context.query),
          strings_(budget_),
          table_(budget_) {
        if (spec.is_breadth_first || has_many_terms()) is_deferring_ = defer_children();
    }

    // The term dictionary has the counts of a segment without deletes.
    bool collect_whole(size_t position) override {
        const ShardSegment& segment = segment_at(position);
        const Field* field = source_->binding().field;
        if (!counts_by_ordinal() || segment.live != nullptr || field == nullptr || !field->has_terms() ||
            !spec_.missing.is_null()) {
            return false;
        }
        for (TermCursor terms = segment.reader->terms(field->path); terms.next();) {
            count_string(terms.term(), terms.info().doc_frequency);
        }
        return true;
    }

    void write(uint32_t owner, std::string* out) override {
        int64_t other_count = owner == 0 ? unlisted_count_ : 0;
        std::vector<Candidate> top = select(owner, &other_count);
        // The most documents that a term which is left out can have. -1: unknown.
        int64_t error = 0;
        if (static_cast<int64_t>(top.size()) == spec_.shard_size && spec_.order.size() > 1) {
            const bool is_by_count = spec_.order[0].by == SortCriterion::By::kCount && spec_.order[0].is_descending;
            error = is_by_count ? int64_t{count_of(top.back().bucket)} : -1;
        }
        if (collection_->context.is_only_shard && spec_.min_doc_count <= 1) {
            for (; static_cast<int64_t>(top.size()) > *spec_.size; top.pop_back())
                other_count += count_of(top.back().bucket);
        }
        ByteWriter writer(out);
        writer.signed_varint(error);
        writer.varint(other_count);
        writer.varint(top.size());
        for (const Candidate& candidate : top) {
            Key key = {source_->binding().kind, candidate.term, {}};
            if (source_->is_string()) key.text = strings_[candidate.term];
            budget_->reserve(key.text.size(), kMemoryPurpose);
            key.encode(&writer);
            write_bucket(candidate.bucket, out);
        }
    }

 private:
    struct Candidate {
        int64_t term;
        uint32_t bucket;  // kNoBucket if the term has no documents.
        uint32_t index;   // Among the candidates.
    };
    static constexpr uint32_t kRejected = UINT32_MAX;

    bool has_many_terms() const {
        const Field* field = source_->binding().field;
        if (field == nullptr) return spec_.field == "_id";
        for (const ShardSegment& segment : collection_->context.reader->segments()) {
            const FieldInfo* info = segment.reader->field(field->path);
            if (info == nullptr) continue;
            const uint64_t spread = static_cast<uint64_t>(info->numbers.max) - static_cast<uint64_t>(info->numbers.min);
            const uint64_t terms = std::max(info->strings.dictionary.size, std::min(spread, info->numbers.value_count));
            if (terms > std::max<uint64_t>(kTermsInOnePassMax, spec_.shard_size)) return true;
        }
        return false;
    }

    bool counts_by_ordinal() const { return source_->is_string() && has_one_owner_ && !has_active_children_; }

    void open_segment(size_t /*segment*/) override {
        by_ordinal_.clear();
        if (source_->is_string()) grow_charged(&by_ordinal_, source_->ordinal_count(), budget_);
    }

    // A script's strings get their ordinals as they are read.
    ValueBatch read_terms(std::span<const DocId> documents) {
        const ValueBatch read = source_->read(documents);
        if (source_->is_string()) grow_charged(&by_ordinal_, source_->ordinal_count(), budget_);
        return read;
    }

    // Returns false if the filter rejects the value.
    bool to_term(int64_t* value) {
        if (!source_->is_string()) return filter_.accepts_all() || filter_.accepts(*value);
        uint32_t& known = by_ordinal_[*value];
        if (known == 0) {
            const std::string_view text = source_->text(*value);
            known = filter_.accepts(text) ? strings_.find_or_add(text) + 1 : kRejected;
        }
        *value = known - 1;
        return known != kRejected;
    }

    void route(const DocumentBatch& batch) override {
        const ValueBatch read = read_terms(batch.documents);
        if (counts_by_ordinal()) {
            for (const int64_t ordinal : read.values) ++by_ordinal_[ordinal];
            return;
        }
        if (source_->is_string() && has_one_owner_ && is_first_pass_) return route_by_ordinal(batch, read);
        for (size_t at = 0; at < read.size(); ++at) {
            int64_t term = read.values[at];
            if (read.repeats(at) || !to_term(&term)) continue;
            const uint32_t owner = batch.owners[read.rows[at]];
            if (is_first_pass_) {
                const uint32_t bucket = table_.find_or_add(owner, term);
                need_buckets(table_.size());
                add(batch, read.rows[at], bucket);
            } else if (const uint32_t bucket = table_.find(owner, term);
                       bucket != kNoBucket && (!is_deferring_ || is_selected_[bucket] != 0)) {
                add(batch, read.rows[at], bucket);
            }
        }
    }

    // Returns what `by_ordinal_` holds from now on. Out of line, so that the loops over documents stay small.
    [[gnu::noinline]] uint32_t open_bucket(int64_t ordinal) {
        const std::string_view text = source_->text(ordinal);
        by_ordinal_[ordinal] =
            filter_.accepts(text) ? table_.find_or_add(0, strings_.find_or_add(text)) + 1 : kRejected;
        need_buckets(table_.size());
        return by_ordinal_[ordinal];
    }

    void route_by_ordinal(const DocumentBatch& batch, const ValueBatch& read) {
        const auto look_up = [this, known = by_ordinal_.data()](int64_t ordinal) {
            return known[ordinal] != 0 ? known[ordinal] : open_bucket(ordinal);
        };
        if (!read.is_multi_valued && read.size() == batch.documents.size() && filter_.accepts_all()) {
            std::array<uint32_t, kBatchDocumentsMax> buckets;
            std::ranges::transform(read.values, buckets.begin(), [&](int64_t ordinal) { return look_up(ordinal) - 1; });
            return add_each(batch, buckets.data());
        }
        for (size_t at = 0; at < read.size(); ++at) {
            if (const uint32_t known = look_up(read.values[at]); known != kRejected)
                add(batch, read.rows[at], known - 1);
        }
    }

    void count_string(std::string_view text, uint32_t count) {
        budget_->work(1);
        if (!filter_.accepts(text)) return;
        const uint32_t bucket = table_.find_or_add(0, strings_.find_or_add(text));
        need_buckets(table_.size());
        counts_[bucket] += count;
    }

    void close_segment() override {
        if (!counts_by_ordinal()) return;
        if (shard_ordinals_ == nullptr) {
            const size_t seen = by_ordinal_.size() - std::count(by_ordinal_.begin(), by_ordinal_.end(), 0U);
            shard_ordinals_ = source_->shard_ordinals(*collection_->context.reader, seen);
        }
        if (shard_ordinals_ != nullptr) {
            grow_charged(&by_shard_ordinal_, shard_ordinals_->size(), budget_);
            const uint32_t* numbers = shard_ordinals_->of_segment(current_segment());
            for (size_t at = 0; at + 1 < by_ordinal_.size(); ++at) by_shard_ordinal_[numbers[at]] += by_ordinal_[at];
            return;
        }
        for (size_t ordinal = 0; ordinal < by_ordinal_.size(); ++ordinal) {
            if (by_ordinal_[ordinal] > 0) count_string(source_->text(ordinal), by_ordinal_[ordinal]);
        }
    }

    // If these counts are the only ones and decide the order, only the highest need buckets.
    void count_shard_ordinals() {
        uint32_t count_min = 1;
        const SortCriterion& order = spec_.order[0];
        if (table_.size() == 0 && order.by == SortCriterion::By::kCount && order.is_descending &&
            filter_.accepts_all() && spec_.min_doc_count > 0 && spec_.shard_size > 0 &&
            spec_.shard_size < static_cast<int64_t>(by_shard_ordinal_.size())) {
            std::vector<uint32_t> counts = by_shard_ordinal_;
            const auto last = counts.end() - spec_.shard_size;
            std::nth_element(counts.begin(), last, counts.end());
            count_min = std::max(*last, 1U);
        }
        for (size_t number = 0; number < by_shard_ordinal_.size(); ++number) {
            const uint32_t count = by_shard_ordinal_[number];
            if (count >= count_min) count_string(shard_ordinals_->text(number), count);
            if (count < count_min) unlisted_count_ += count;
        }
    }

    void end_first_pass() override {
        count_shard_ordinals();
        if (spec_.min_doc_count == 0) find_all_terms();
        if (!is_deferring_) return;
        grow_charged(&is_selected_, table_.size(), budget_);
        uint32_t owner_count = 0;
        for (uint32_t bucket = 0; bucket < table_.size(); ++bucket) {
            owner_count = std::max(owner_count, table_[bucket].owner + 1);
        }
        for (uint32_t owner = 0; owner < owner_count; ++owner) {
            int64_t other_count = 0;
            for (const Candidate& candidate : select(owner, &other_count)) {
                if (candidate.bucket != kNoBucket) is_selected_[candidate.bucket] = 1;
            }
        }
    }

    void find_all_terms() {
        KeyTable seen(budget_);
        const auto segments = collection_->context.reader->segments();
        for (size_t position = 0; position < segments.size(); ++position) {
            source_->open(*segments[position].reader);
            open_segment(position);
            for_live_documents(segments[position], [&](std::span<const DocId> documents) {
                for (int64_t& term : read_terms(documents).values) {
                    if (to_term(&term)) seen.find_or_add(0, term);
                }
            });
        }
        grow_charged(&all_terms_, seen.size(), budget_);
        for (uint32_t at = 0; at < seen.size(); ++at) all_terms_[at] = seen[at].key;
        std::sort(all_terms_.begin(), all_terms_.end(), [&](int64_t a, int64_t b) { return is_term_before(a, b); });
    }

    // By the last criterion, which is always the key.
    bool is_term_before(int64_t a, int64_t b) const {
        if (spec_.order.back().is_descending) std::swap(a, b);
        return source_->is_string() ? strings_[a] < strings_[b] : a < b;
    }

    // The owner's first `shard_size` terms, in order.
    std::vector<Candidate> select(uint32_t owner, int64_t* other_count) {
        const std::vector<uint32_t> buckets = table_.numbers_of(owner);
        const size_t width = spec_.order.size() - 1;
        const size_t empty_max = std::min<size_t>(all_terms_.size(), spec_.shard_size);
        const uint64_t bytes = (buckets.size() + empty_max) * (sizeof(Candidate) + width * sizeof(double));
        budget_->reserve(bytes, kMemoryPurpose);
        budget_->work(empty_max);
        std::vector<Candidate> candidates;
        std::vector<double> metrics;
        candidates.reserve(buckets.size() + empty_max);
        metrics.reserve(candidates.capacity() * width);
        const auto consider = [&](int64_t term, uint32_t bucket) {
            candidates.push_back({term, bucket, static_cast<uint32_t>(candidates.size())});
            for (size_t at = 0; at < width; ++at) metrics.push_back(order_value(bucket, spec_.order[at], 0));
        };
        for (const uint32_t bucket : buckets) {
            *other_count += counts_[bucket];
            if (counts_[bucket] >= spec_.shard_min_doc_count) consider(table_[bucket].key, bucket);
        }
        // Terms without documents differ only by key, so the first ones in that order are enough.
        for (size_t at = 0, added = 0; at < all_terms_.size() && added < empty_max; ++at) {
            if (table_.find(owner, all_terms_[at]) != kNoBucket) continue;
            consider(all_terms_[at], kNoBucket);
            ++added;
        }
        const size_t size = std::min<size_t>(candidates.size(), spec_.shard_size);
        std::partial_sort(candidates.begin(), candidates.begin() + size, candidates.end(),
                          [&](const Candidate& a, const Candidate& b) {
                              for (size_t at = 0; at < width; ++at) {
                                  const int order =
                                      compare_metrics(metrics[a.index * width + at], metrics[b.index * width + at],
                                                      spec_.order[at].is_descending);
                                  if (order != 0) return order < 0;
                              }
                              return is_term_before(a.term, b.term);
                          });
        candidates.resize(size);
        for (const Candidate& candidate : candidates) *other_count -= count_of(candidate.bucket);
        budget_->release(bytes);
        return candidates;
    }

    const bool has_one_owner_;
    const TermFilter filter_;
    StringTable strings_;
    KeyTable table_;
    // For the open segment: if counts_by_ordinal(), counts. Otherwise 0 until the ordinal is needed, and then one more
    // than its term, or for route_by_ordinal() than its bucket.
    std::vector<uint32_t> by_ordinal_;
    std::shared_ptr<const ShardOrdinals> shard_ordinals_;
    std::vector<uint32_t> by_shard_ordinal_;  // Counts that are not in buckets yet.
    int64_t unlisted_count_ = 0;              // Of the terms that were too rare to get a bucket.
    bool is_deferring_ = false;
    std::vector<uint8_t> is_selected_;  // By bucket.
    std::vector<int64_t> all_terms_;    // For a min_doc_count of 0: those of the shard's live documents, in order.
};

}  // namespace

std::unique_ptr<Aggregator> make_terms_aggregator(const Spec& spec, bool has_one_owner, Collection* collection) {
    return std::make_unique<TermsAggregator>(spec, has_one_owner, collection);
}

}  // namespace sandstore::search::aggs

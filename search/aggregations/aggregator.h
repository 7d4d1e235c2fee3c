// Aggregators collect documents on a shard. There is one for each aggregation of the request, and it serves all buckets
// of its parent, which it calls owners. Documents pass through the tree in batches.
//
// A pass visits all matches in order. An aggregator may ask for further passes: terms and composite first find their
// top buckets, and only then run their sub-aggregations.
//
// A result is encoded as follows, where "children" is a string (bytes.h) of one string for each sub-aggregation:
//   filter, missing, global   count, children
//   range, filters            for each bucket in the order of the request: count, children
//   terms                     error bound, other count, number of buckets, and for each: key, count, children
//   multi_terms               as terms, with one key for each source
//   auto_date_histogram       the position in auto_intervals(), and then as a histogram
//   histograms, composite     number of buckets, and for each: one key for each source, count, children
//   metrics                   Stats, or the encoding of a Digest, a DistinctCounter or the top hits
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "search/aggregations/aggregations.h"
#include "search/aggregations/tables.h"
#include "search/aggregations/value_source.h"

namespace sandstore::search::aggs {

// At most kBatchDocumentsMax documents of one segment. They never decrease, and repeat if they have several owners.
struct DocumentBatch {
    size_t segment;
    std::span<const DocId> documents;
    const uint32_t* owners;
    size_t owner_count;   // Above every owner.
    const float* scores;  // Null unless the request needs them.
};

// What the aggregators of one request share. Those below a nested aggregation have a copy.
struct Collection {
    AggregationContext context;
    const ShardReader* shard = nullptr;   // The top level. `context.reader` is that of `nested_scope`.
    const Field* nested_scope = nullptr;  // The field whose objects are collected. Null: top-level documents.
    bool is_in_nested = false;            // Below a nested aggregation.
    Budget* budget = nullptr;
    bool needs_scores = false;
    bool needs_more_passes = false;
    std::vector<const Binding*> bindings;  // By Spec::id. Null for an aggregation without a field.
};

class Aggregator {
 public:
    // `has_one_owner`: every ancestor has a single bucket.
    static std::unique_ptr<Aggregator> make(const Spec& spec, bool has_one_owner, Collection* collection);
    virtual ~Aggregator() = default;

    const Spec& spec() const { return spec_; }

    void collect(const DocumentBatch& batch);
    // Collects all live documents of a segment for owner 0, if that is possible without visiting them.
    virtual bool collect_whole(size_t /*segment*/) { return false; }
    bool end_pass();  // Returns whether it needs another.

    // After the last pass. `owner` may have had no documents.
    virtual void write(uint32_t owner, std::string* out) = 0;
    // The value that `criterion` orders by, of which `level` steps lead to this aggregator. Complete after one pass.
    virtual double order_value(uint32_t owner, const SortCriterion& criterion, size_t level);

 protected:
    Aggregator(const Spec& spec, Collection* collection);

    virtual void open_segment(size_t /*segment*/) {}
    virtual void collect_batch(const DocumentBatch& batch) = 0;
    virtual void close_segment() {}
    virtual bool finish_pass() { return false; }

    const ShardSegment& segment_at(size_t segment) const { return collection_->context.reader->segments()[segment]; }
    size_t current_segment() const { return segment_; }  // Also in close_segment().
    std::unique_ptr<ValueSource> make_source(const Spec& spec);

    const Spec& spec_;
    Collection* collection_;
    Budget* budget_;
    std::unique_ptr<ValueSource> source_;  // If the aggregation has a field. Opened before open_segment().

 private:
    static constexpr size_t kNoSegment = SIZE_MAX;

    size_t segment_ = kNoSegment;
};

// Counts documents in numbered buckets, and passes them on to sub-aggregations.
class BucketAggregator : public Aggregator {
 public:
    double order_value(uint32_t owner, const SortCriterion& criterion, size_t level) override;

 protected:
    struct Child {
        enum class State : uint8_t { kWaiting, kActive, kDone };

        std::unique_ptr<Aggregator> aggregator;
        State state;
    };

    BucketAggregator(const Spec& spec, bool has_one_owner, Collection* collection);

    virtual void route(const DocumentBatch& batch) = 0;  // Calls add() for each document and bucket.
    virtual void end_first_pass() {}

    // Makes the children wait for the second pass, except those that `order` needs. Returns whether any waits.
    bool defer_children();
    void need_buckets(size_t count) { grow_charged(&counts_, count, budget_); }
    void add(const DocumentBatch& batch, uint32_t row, uint32_t bucket) {
        counts_[bucket] += is_first_pass_ ? 1 : 0;
        if (!has_active_children_) return;
        documents_[pending_] = batch.documents[row];
        buckets_[pending_] = bucket;
        if (batch.scores != nullptr) scores_[pending_] = batch.scores[row];
        if (++pending_ == kBatchDocumentsMax) forward(batch);
    }
    // In the first pass, instead of add(): puts each document of the batch into its element of `buckets`.
    void add_each(const DocumentBatch& batch, const uint32_t* buckets);

    uint32_t count_of(uint32_t bucket) const { return bucket < counts_.size() ? counts_[bucket] : 0; }
    void write_bucket(uint32_t bucket, std::string* out);  // Its count and its children.

    std::vector<Child> children_;
    std::vector<uint32_t> counts_;
    bool is_first_pass_ = true;
    bool has_active_children_;

 private:
    void collect_batch(const DocumentBatch& batch) final;
    bool finish_pass() final;
    void forward(const DocumentBatch& batch);
    void feed_children(const DocumentBatch& next);

    // The coordinating node can make up the children of an empty bucket, unless they list the shard's terms.
    const bool writes_empty_children_;
    std::vector<DocId> documents_;
    std::vector<uint32_t> buckets_;
    std::vector<float> scores_;
    size_t pending_ = 0;
};

// Has `aggregator` append its result as a string, and charges the budget for it.
void write_result(Aggregator* aggregator, uint32_t owner, std::string* out, Budget* budget);

// Calls `visit` with batches of the segment's live documents.
void for_live_documents(const ShardSegment& segment, const std::function<void(std::span<const DocId>)>& visit);

// Replaces the values of a histogram's field with the keys of their buckets. `rounding` is null unless it has dates.
void round_to_buckets(const Spec& spec, const ValueSource& source, BatchRounding* rounding, std::span<int64_t> values);

std::unique_ptr<Aggregator> make_terms_aggregator(const Spec& spec, bool has_one_owner, Collection* collection);
std::unique_ptr<Aggregator> make_multi_terms_aggregator(const Spec& spec, bool has_one_owner, Collection* collection);
std::unique_ptr<Aggregator> make_auto_date_aggregator(const Spec& spec, bool has_one_owner, Collection* collection);
std::unique_ptr<Aggregator> make_composite_aggregator(const Spec& spec, bool has_one_owner, Collection* collection);
std::unique_ptr<Aggregator> make_bucket_aggregator(const Spec& spec, bool has_one_owner, Collection* collection);
std::unique_ptr<Aggregator> make_nested_aggregator(const Spec& spec, bool has_one_owner, Collection* collection);
std::unique_ptr<Aggregator> make_geo_aggregator(const Spec& spec, bool has_one_owner, Collection* collection);
std::unique_ptr<Aggregator> make_metric_aggregator(const Spec& spec, bool has_one_owner, Collection* collection);

}  // namespace sandstore::search::aggs

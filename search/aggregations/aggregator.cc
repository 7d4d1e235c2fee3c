#include "search/aggregations/aggregator.h"

namespace sandstore::search::aggs {
namespace {

// Makes a string (bytes.h) of everything in `out` from `start` on.
void prefix_with_length(size_t start, std::string* out) {
    std::string length;
    ByteWriter(&length).varint(out->size() - start);
    out->insert(start, length);
}

bool has_terms_without_documents(const Spec& parent) {
    return std::any_of(parent.children.begin(), parent.children.end(), [](const Spec& child) {
        return (child.type == Type::kTerms && child.min_doc_count == 0) || has_terms_without_documents(child);
    });
}

}  // namespace

std::unique_ptr<Aggregator> Aggregator::make(const Spec& spec, bool has_one_owner, Collection* collection) {
    if (spec.type == Type::kTerms) return make_terms_aggregator(spec, has_one_owner, collection);
    if (spec.type == Type::kMultiTerms) return make_multi_terms_aggregator(spec, has_one_owner, collection);
    if (spec.type == Type::kAutoDateHistogram) return make_auto_date_aggregator(spec, has_one_owner, collection);
    if (spec.is_nested()) return make_nested_aggregator(spec, has_one_owner, collection);
    if (spec.is_geo()) return make_geo_aggregator(spec, has_one_owner, collection);
    if (spec.type == Type::kComposite) return make_composite_aggregator(spec, has_one_owner, collection);
    if (spec.type < Type::kComposite) return make_bucket_aggregator(spec, has_one_owner, collection);
    return make_metric_aggregator(spec, has_one_owner, collection);
}

Aggregator::Aggregator(const Spec& spec, Collection* collection)
    : spec_(spec), collection_(collection), budget_(collection->budget) {
    if (spec.has_field()) source_ = make_source(spec);
}

std::unique_ptr<ValueSource> Aggregator::make_source(const Spec& spec) {
    auto source = std::make_unique<ValueSource>(spec, collection_->context);
    collection_->bindings[spec.id] = &source->binding();
    if (spec.script && spec.script->uses_score()) collection_->needs_scores = true;
    return source;
}

void Aggregator::collect(const DocumentBatch& batch) {
    if (batch.segment != segment_) {
        if (segment_ != kNoSegment) close_segment();
        segment_ = batch.segment;
        if (source_ != nullptr) source_->open(*segment_at(segment_).reader);
        open_segment(segment_);
    }
    if (source_ != nullptr) source_->set_scores(batch.scores);
    collect_batch(batch);
}

bool Aggregator::end_pass() {
    if (segment_ != kNoSegment) close_segment();
    segment_ = kNoSegment;
    return finish_pass();
}

double Aggregator::order_value(uint32_t /*owner*/, const SortCriterion& /*criterion*/, size_t /*level*/) {
    return NAN;
}

BucketAggregator::BucketAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
    : Aggregator(spec, collection), writes_empty_children_(has_terms_without_documents(spec)) {
    for (const Spec& child : spec.children) {
        if (child.is_pipeline()) break;
        children_.push_back({make(child, has_one_owner && spec.is_single_bucket(), collection), Child::State::kActive});
    }
    has_active_children_ = !children_.empty();
    if (children_.empty()) return;
    grow_charged(&documents_, kBatchDocumentsMax, budget_);
    grow_charged(&buckets_, kBatchDocumentsMax, budget_);
    grow_charged(&scores_, kBatchDocumentsMax, budget_);
}

bool BucketAggregator::defer_children() {
    for (Child& child : children_) child.state = Child::State::kWaiting;
    has_active_children_ = false;
    for (const SortCriterion& criterion : spec_.order) {
        if (criterion.children.empty()) continue;
        children_[criterion.children[0]].state = Child::State::kActive;
        has_active_children_ = true;
    }
    const bool any_waits = std::any_of(children_.begin(), children_.end(),
                                       [](const Child& child) { return child.state == Child::State::kWaiting; });
    if (any_waits) collection_->needs_more_passes = true;
    return any_waits;
}

void BucketAggregator::collect_batch(const DocumentBatch& batch) {
    route(batch);
    if (pending_ > 0) forward(batch);
}

void BucketAggregator::forward(const DocumentBatch& batch) {
    const DocumentBatch next = {batch.segment,
                                {documents_.data(), std::exchange(pending_, 0)},
                                buckets_.data(),
                                counts_.size(),
                                batch.scores != nullptr ? scores_.data() : nullptr};
    feed_children(next);
}

void BucketAggregator::add_each(const DocumentBatch& batch, const uint32_t* buckets) {
    for (size_t row = 0; row < batch.documents.size(); ++row) ++counts_[buckets[row]];
    feed_children({batch.segment, batch.documents, buckets, counts_.size(), batch.scores});
}

void BucketAggregator::feed_children(const DocumentBatch& next) {
    budget_->work(next.documents.size());
    for (Child& child : children_) {
        if (child.state == Child::State::kActive) child.aggregator->collect(next);
    }
}

bool BucketAggregator::finish_pass() {
    has_active_children_ = false;
    for (Child& child : children_) {
        if (child.state == Child::State::kDone) continue;
        const bool continues = child.state == Child::State::kWaiting || child.aggregator->end_pass();
        child.state = continues ? Child::State::kActive : Child::State::kDone;
        if (continues) has_active_children_ = true;
    }
    if (is_first_pass_) end_first_pass();
    is_first_pass_ = false;
    return has_active_children_;
}

// Only single-bucket aggregations are on a path, and their buckets have the numbers of their owners.
double BucketAggregator::order_value(uint32_t owner, const SortCriterion& criterion, size_t level) {
    if (level == criterion.children.size()) return count_of(owner);
    return children_[criterion.children[level]].aggregator->order_value(owner, criterion, level + 1);
}

void BucketAggregator::write_bucket(uint32_t bucket, std::string* out) {
    constexpr size_t kBucketBytesUsual = 64;
    budget_->work(1);
    reserve_charged(out, out->size() + kBucketBytesUsual, budget_);
    ByteWriter(out).varint(count_of(bucket));
    const size_t start = out->size();
    if (count_of(bucket) > 0 || writes_empty_children_) {
        for (const Child& child : children_) write_result(child.aggregator.get(), bucket, out, budget_);
    }
    prefix_with_length(start, out);
}

void write_result(Aggregator* aggregator, uint32_t owner, std::string* out, Budget* budget) {
    const size_t start = out->size();
    aggregator->write(owner, out);
    prefix_with_length(start, out);
    if (!aggregator->spec().is_single_bucket() && !aggregator->spec().is_multi_bucket()) {
        budget->reserve(out->size() - start, kMemoryPurpose);
    }
}

void for_live_documents(const ShardSegment& segment, const std::function<void(std::span<const DocId>)>& visit) {
    DocId documents[kBatchDocumentsMax];
    const uint32_t end = segment.reader->doc_count();
    for (DocId document = 0; document < end;) {
        size_t size = 0;
        for (; document < end && size < kBatchDocumentsMax; ++document) {
            documents[size] = document;
            size += segment.is_live(document) ? 1 : 0;
        }
        if (size > 0) visit({documents, size});
    }
}

}  // namespace sandstore::search::aggs

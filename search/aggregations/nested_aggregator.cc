// The aggregators of nested and reverse_nested. They replace each document with its objects or with its ancestor, and
// pass those to a single-bucket aggregator that, with all below it, reads the other level.
#include "search/aggregations/aggregator.h"
#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/query/query.h"
#include "search/store/nested_objects.h"

namespace sandstore::search::aggs {
namespace {

uint32_t level_of_scope(const Field* scope) {
    return scope != nullptr ? scope->nested_level : 0;
}

bool is_within_scope(const Field* inner, const Field* outer) {
    while (inner != outer && inner != nullptr) inner = inner->nested_scope;
    return inner == outer;
}

class NestedAggregator final : public Aggregator {
 public:
    NestedAggregator(const Spec& spec, bool has_one_owner, Collection* collection)
        : Aggregator(spec, collection), inner_(*collection) {
        const Field* from = collection->nested_scope;
        if (is_reverse() && !collection->is_in_nested) {
            illegal_argument("Reverse nested aggregation [", spec.name,
                             "] can only be used inside a [nested] aggregation");
        }
        const Field* to = collection->context.query->mapping->find_object(spec.nested_path);
        if (to != nullptr && to->type != FieldType::kNested) {
            execution_error(
                str_cat("[", info_of(spec.type).name, "] nested path [", spec.nested_path, "] is not nested"));
        }
        const bool is_mapped = to != nullptr || (is_reverse() && spec.nested_path.empty());
        has_documents_ = is_mapped && (is_reverse() ? is_within_scope(from, to) : is_within_scope(to, from));
        inner_.is_in_nested = true;
        if (has_documents_) {
            levels_ =
                is_reverse() ? level_of_scope(from) - level_of_scope(to) : level_of_scope(to) - level_of_scope(from);
            inner_.nested_scope = to;
            inner_.context.reader = &collection->shard->at_level(level_of_scope(to));
            if (inner_.context.top_hits != nullptr) {
                top_hits_ = inner_.context.top_hits->of_objects(to, *inner_.context.reader);
                inner_.context.top_hits = top_hits_.get();
            }
        }
        budget_->reserve(sizeof(*this) + inner_.bindings.size() * sizeof(void*), kMemoryPurpose);
        bucket_ = make_bucket_aggregator(spec, has_one_owner, &inner_);
        collection->needs_scores = inner_.needs_scores;
        collection->needs_more_passes = inner_.needs_more_passes;
        collection->bindings = std::move(inner_.bindings);
    }

    void write(uint32_t owner, std::string* out) override { bucket_->write(owner, out); }
    double order_value(uint32_t owner, const SortCriterion& criterion, size_t level) override {
        return bucket_->order_value(owner, criterion, level);
    }

 private:
    bool is_reverse() const { return spec_.type == Type::kReverseNested; }

    void open_segment(size_t segment) override {
        if (!has_documents_) return;
        segment_ = segment;
        document_ = kNoMoreDocs;
        const ShardReader& upper = *(is_reverse() ? inner_.context.reader : collection_->context.reader);
        ranges_ = NestedRanges(*upper.segments()[segment].reader, levels_);
        if (is_reverse() || ranges_.objects() == nullptr) return;
        const SegmentReader& objects = *ranges_.objects();
        of_path_ = objects.postings(objects.find_term(kNestedPathField, spec_.nested_path).value_or(TermInfo{}));
    }

    // A document's owners are gathered first, even across batches, because documents must not decrease.
    void collect_batch(const DocumentBatch& batch) override {
        if (!has_documents_ || ranges_.objects() == nullptr) return;
        owner_count_ = batch.owner_count;
        has_scores_ = batch.scores != nullptr;
        grow_charged(&is_owner_, owner_count_, budget_);
        for (size_t row = 0; row < batch.documents.size(); ++row) {
            const DocId document = is_reverse() ? ranges_.parent_of(batch.documents[row]) : batch.documents[row];
            if (document != document_) end_document();
            document_ = document;
            if (batch.scores != nullptr) score_ = batch.scores[row];
            if (std::exchange(is_owner_[batch.owners[row]], 1) == 0) owners_.push_back(batch.owners[row]);
        }
    }

    void end_document() {
        if (owners_.empty()) return;
        if (is_reverse()) {
            add(document_);
        } else {
            const DocId begin = ranges_.begin(document_);
            const DocId end = ranges_.begin(document_ + 1);
            if (of_path_->doc() < begin) of_path_->advance(begin);
            for (DocId object = of_path_->doc(); object < end; object = of_path_->next()) add(object);
        }
        for (const uint32_t owner : owners_) is_owner_[owner] = 0;
        owners_.clear();
    }

    void add(DocId document) {
        for (const uint32_t owner : owners_) {
            documents_[size_] = document;
            batch_owners_[size_] = owner;
            scores_[size_] = score_;
            if (++size_ == kBatchDocumentsMax) forward();
        }
    }

    void forward() {
        budget_->work(size_);
        const std::span<const DocId> documents(documents_, std::exchange(size_, 0));
        bucket_->collect({segment_, documents, batch_owners_, owner_count_, has_scores_ ? scores_ : nullptr});
    }

    void close_segment() override {
        end_document();
        if (size_ > 0) forward();
    }
    bool finish_pass() override { return bucket_->end_pass(); }

    Collection inner_;
    std::unique_ptr<TopHitsSource> top_hits_;
    std::unique_ptr<Aggregator> bucket_;
    bool has_documents_ = false;  // The path is mapped, and can be reached from the documents of the parent.
    uint32_t levels_ = 0;

    size_t segment_ = 0;
    NestedRanges ranges_;
    std::optional<Postings> of_path_;

    DocId document_ = kNoMoreDocs;  // On the upper level.
    float score_ = 0;
    bool has_scores_ = false;
    size_t owner_count_ = 0;
    std::vector<uint32_t> owners_;   // Of `document_`, each once.
    std::vector<uint8_t> is_owner_;  // By owner.

    size_t size_ = 0;
    DocId documents_[kBatchDocumentsMax];
    uint32_t batch_owners_[kBatchDocumentsMax];
    float scores_[kBatchDocumentsMax];
};

}  // namespace

std::unique_ptr<Aggregator> make_nested_aggregator(const Spec& spec, bool has_one_owner, Collection* collection) {
    return std::make_unique<NestedAggregator>(spec, has_one_owner, collection);
}

}  // namespace sandstore::search::aggs

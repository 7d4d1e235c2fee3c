// Feeds a shard's matches to the top-level aggregators, and again for those that need further passes.
#include <bit>

#include "search/aggregations/aggregator.h"
#include "search/aggregations/result.h"
#include "search/query/query.h"

namespace sandstore::search {

struct AggregationCollector::State {
    using Aggregators = std::vector<aggs::Aggregator*>;

    // The matches in one segment, kept only if there will be further passes.
    struct Matches {
        bool is_whole = false;
        std::vector<uint64_t> bitmap;
        std::vector<float> scores;
    };

    // Null `scores` are all 1.
    void feed(const Aggregators& targets, size_t segment, std::span<const DocId> documents, const float* scores) const {
        static constexpr uint32_t kOwners[aggs::kBatchDocumentsMax] = {};
        collection.budget->work(documents.size());
        for (size_t at = 0; at < documents.size(); at += aggs::kBatchDocumentsMax) {
            const size_t size = std::min(aggs::kBatchDocumentsMax, documents.size() - at);
            const float* part_scores = scores != nullptr ? scores + at : ones.data();
            const aggs::DocumentBatch batch = {segment, documents.subspan(at, size), kOwners, 1,
                                               collection.needs_scores ? part_scores : nullptr};
            for (aggs::Aggregator* aggregator : targets) aggregator->collect(batch);
        }
    }

    void feed_whole(Aggregators targets, size_t segment) const {
        std::erase_if(targets, [segment](aggs::Aggregator* aggregator) { return aggregator->collect_whole(segment); });
        if (targets.empty()) return;
        aggs::for_live_documents(collection.context.reader->segments()[segment],
                                 [&](std::span<const DocId> documents) { feed(targets, segment, documents, nullptr); });
    }

    void remember(size_t segment, std::span<const DocId> documents, const float* scores) {
        Matches& kept = matches[segment];
        const size_t words = collection.context.reader->segments()[segment].reader->doc_count() / 64 + 1;
        aggs::grow_charged(&kept.bitmap, words, collection.budget);
        for (const DocId document : documents) kept.bitmap[document / 64] |= uint64_t{1} << (document % 64);
        if (!collection.needs_scores) return;
        aggs::reserve_charged(&kept.scores, kept.scores.size() + documents.size(), collection.budget);
        kept.scores.insert(kept.scores.end(), scores, scores + documents.size());
    }

    void replay(size_t segment) const {
        const Matches& kept = matches[segment];
        if (kept.is_whole) return feed_whole(of_matches, segment);
        DocId documents[aggs::kBatchDocumentsMax];
        size_t size = 0;
        size_t fed = 0;
        for (size_t word = 0; word < kept.bitmap.size(); ++word) {
            for (uint64_t bits = kept.bitmap[word]; bits != 0; bits &= bits - 1) {
                documents[size++] = word * 64 + std::countr_zero(bits);
            }
            if (size + 64 <= aggs::kBatchDocumentsMax && word + 1 < kept.bitmap.size()) continue;
            feed(of_matches, segment, {documents, size}, kept.scores.empty() ? nullptr : kept.scores.data() + fed);
            fed += std::exchange(size, 0);
        }
    }

    void feed_global(size_t segment) const {
        const AggregationContext& context = collection.context;
        if (context.alias_filter == nullptr) return feed_whole(global, segment);
        const std::unique_ptr<Scorer> scorer = alias_filter->scorer(segment);
        for (Batch batch; scorer->next(&batch);) feed(global, segment, {batch.documents.data(), batch.size}, nullptr);
    }

    // Keeps the aggregators that need another pass, and returns whether there are any.
    static bool end_pass(Aggregators* targets) {
        std::erase_if(*targets, [](aggs::Aggregator* aggregator) { return !aggregator->end_pass(); });
        return !targets->empty();
    }

    std::shared_ptr<const AggregationSpec> root;
    aggs::Collection collection;
    std::vector<std::unique_ptr<aggs::Aggregator>> aggregators;
    Aggregators of_matches;
    Aggregators global;
    std::unique_ptr<Weight> alias_filter;
    std::vector<Matches> matches;
    std::vector<float> ones;
};

AggregationCollector::AggregationCollector(const Aggregations& aggregations, const AggregationContext& context)
    : state_(std::make_unique<State>()) {
    State& state = *state_;
    state.root = aggregations.root_;
    state.collection.context = context;
    state.collection.shard = context.reader;
    state.collection.budget = context.query->budget;
    state.collection.bindings.resize(state.root->id);
    for (const AggregationSpec& spec : state.root->children) {
        if (spec.is_pipeline()) break;
        state.aggregators.push_back(aggs::Aggregator::make(spec, true, &state.collection));
        (spec.type == aggs::Type::kGlobal ? state.global : state.of_matches).push_back(state.aggregators.back().get());
    }
    if (state.collection.needs_more_passes) state.matches.resize(context.reader->segments().size());
    if (state.collection.needs_scores) state.ones.resize(aggs::kBatchDocumentsMax, 1);
    if (!state.global.empty() && context.alias_filter != nullptr) {
        state.alias_filter = std::make_unique<Weight>(parse_query(*context.alias_filter, *context.query),
                                                      *context.reader, Scoring::kNone, context.query->budget);
    }
}

AggregationCollector::~AggregationCollector() = default;

bool AggregationCollector::needs_scores() const {
    return state_->collection.needs_scores;
}

void AggregationCollector::collect(size_t segment, std::span<const uint32_t> documents, const float* scores) {
    if (state_->collection.needs_more_passes) state_->remember(segment, documents, scores);
    state_->feed(state_->of_matches, segment, documents, scores);
}

void AggregationCollector::collect_all(size_t segment) {
    if (state_->collection.needs_more_passes) state_->matches[segment].is_whole = true;
    state_->feed_whole(state_->of_matches, segment);
}

std::string AggregationCollector::finish() {
    State& state = *state_;
    const size_t segments = state.collection.context.reader->segments().size();
    while (State::end_pass(&state.of_matches)) {
        for (size_t segment = 0; segment < segments; ++segment) state.replay(segment);
    }
    for (bool continues = !state.global.empty(); continues; continues = State::end_pass(&state.global)) {
        for (size_t segment = 0; segment < segments; ++segment) state.feed_global(segment);
    }

    std::string out;
    ByteWriter writer(&out);
    writer.varint(aggs::kPartialResultVersion);
    for (const aggs::Binding* binding : state.collection.bindings) {
        if (binding != nullptr) binding->encode(&writer);
    }
    for (const auto& aggregator : state.aggregators) write_result(aggregator.get(), 0, &out, state.collection.budget);
    return out;
}

}  // namespace sandstore::search

// Weight and Scorer: drives the matchers through a segment window by window, and removes deleted documents.
#include <algorithm>

#include "search/query/explain.h"
#include "search/query/matcher.h"
#include "search/query/term_set.h"

namespace sandstore::search {

namespace queries {
namespace {

class WindowScorer final : public Scorer {
 public:
    WindowScorer(const Plan& plan, bool wants_scores, const ShardSegment& segment, size_t index, Budget* budget)
        : segment_(segment),
          workspace_(*segment.reader, index, budget),
          root_(make_matcher(plan, wants_scores, 1, &workspace_)),
          hits_(root_ == nullptr ? nullptr : &workspace_.hits(0)),
          is_scored_(wants_scores && plan.is_scored) {}

    bool next(Batch* batch) override {
        batch->size = 0;
        if (root_ == nullptr) return false;
        // While pruning, a short batch lets the collector raise the minimum sooner.
        const size_t enough = min_score_ > 0 ? 1 : Batch::kCapacity / 2;
        while (batch->size < enough && (taken_ < hits_->size || next_window())) {
            const size_t count = std::min<size_t>(hits_->size - taken_, Batch::kCapacity - batch->size);
            std::copy_n(hits_->docs.begin() + taken_, count, batch->documents.begin() + batch->size);
            if (is_scored_) std::copy_n(hits_->scores.begin() + taken_, count, batch->scores.begin() + batch->size);
            taken_ += count;
            batch->size += count;
        }
        return batch->size > 0;
    }

    void set_min_score(float score) override {
        if (!is_scored_ || root_ == nullptr || !(score > min_score_)) return;
        if (min_score_ == 0) max_score_ = root_->max_score(0, kNoMoreDocs);
        min_score_ = score;
        root_->raise_floor(score);
    }

    void skip_to(uint32_t document) override {
        from_ = std::max(from_, document);
        while (hits_ != nullptr && taken_ < hits_->size && hits_->docs[taken_] < document) ++taken_;
    }

    bool matches(uint32_t document) override {
        if (root_ == nullptr || !segment_.is_live(document)) return false;
        if (document != tested_) root_->select({&document, 1}, hits_);
        tested_ = document;
        workspace_.throw_deferred(*hits_);
        return hits_->size == 1;
    }

    float score() override { return hits_->scores[0]; }

    uint64_t count(uint64_t limit) {
        if (root_ == nullptr) return 0;
        if (root_->matches_all) return segment_.live_count();
        uint64_t total = 0;
        while (total <= limit && next_window()) total += hits_->size;
        return total;
    }

 private:
    // May leave `hits_` empty. Returns false at the end of the segment.
    bool next_window() {
        const DocId end = segment_.reader->doc_count();
        if (min_score_ > max_score_) return false;
        while (!root_->crosses_windows && min_score_ > 0 && from_ < end &&
               root_->max_score(from_, std::min(window_end(from_), end)) < min_score_) {
            workspace_.budget->work(1);
            from_ = window_end(from_);
        }
        if (from_ < end) from_ = root_->first(from_);
        if (from_ >= end) return false;
        DocId to = window_end(from_);
        if (root_->crosses_windows) to = std::max(to, root_->reach(from_, reach_));
        to = std::min(to, end);
        reach_ = std::min(2 * reach_, kWindowDocs);
        root_->collect(from_, to, min_score_, hits_);
        from_ = to;
        taken_ = 0;
        if (segment_.live != nullptr) drop_deleted(*segment_.live);
        workspace_.throw_deferred(*hits_);
        return true;
    }

    void drop_deleted(const LiveDocs& live) {
        uint32_t kept = 0;
        for (uint32_t i = 0, count = hits_->size; i < count; ++i) {
            const DocId doc = hits_->docs[i];
            hits_->docs[kept] = doc;
            hits_->scores[kept] = hits_->scores[i];
            kept += live.is_live(doc) ? 1 : 0;
        }
        hits_->size = kept;
    }

    const ShardSegment& segment_;
    Workspace workspace_;
    MatcherPtr root_;
    WindowHits* hits_;
    bool is_scored_;
    size_t taken_ = 0;  // Of `hits_`.
    DocId from_ = 0;
    uint32_t reach_ = kWindowDocs / 4;  // It starts lower, so that a collector can set a minimum score early.
    DocId tested_ = kNoMoreDocs;
    float min_score_ = 0;
    float max_score_ = 0;  // Of the segment; known once there is a minimum.
};

std::optional<uint64_t> known_count(const Plan& plan, const ShardSegment& segment, size_t index) {
    const Query& query = *plan.query;
    if (query.kind == Query::Kind::kAll) return segment.live_count();
    if (query.kind == Query::Kind::kNone) return 0;
    if (query.kind == Query::Kind::kConstant || query.kind == Query::Kind::kBoosting) {
        return known_count(plan.children[0], segment, index);
    }
    if (query.is_term()) {
        const uint32_t documents = plan.slots[0][0][index].doc_frequency;
        if (documents == 0 || segment.live == nullptr) return documents;
    }
    if (query.kind == Query::Kind::kNumbers && query.field != kSequenceNumberField) {
        const NumericColumn column = segment.reader->numbers(query.field);
        if (column.empty() || query.numbers.back().max < column.min() || query.numbers[0].min > column.max()) return 0;
        if (query.numbers[0].min <= column.min() && query.numbers[0].max >= column.max()) {
            if (column.docs_with_values() == segment.reader->doc_count()) return segment.live_count();
            if (segment.live == nullptr) return column.docs_with_values();
        }
    }
    if (query.kind != Query::Kind::kBool || query.minimum_should_match > 0) return std::nullopt;
    // A conjunction is known if at most one of its clauses narrows it down.
    std::optional<uint64_t> narrowest;
    for (size_t i = 0; i < query.clauses.size(); ++i) {
        const Occur occur = query.clauses[i].occur;
        if (occur == Occur::kShould) continue;
        const std::optional<uint64_t> count = known_count(plan.children[i], segment, index);
        if (!count || (occur == Occur::kMustNot && *count > 0)) return std::nullopt;
        if (occur == Occur::kMustNot) continue;
        if (narrowest && *count > 0 && std::max(*narrowest, *count) < segment.live_count()) return std::nullopt;
        narrowest = std::min(narrowest.value_or(*count), *count);
    }
    return narrowest;
}

// If no document has two terms of the field, the terms' document frequencies add up to the number of matches.
std::optional<uint64_t> count_in_dictionary(const Plan& plan, const ShardSegment& segment, uint64_t limit,
                                            Budget* budget) {
    const Query& query = *plan.query;
    if (query.kind == Query::Kind::kConstant) return count_in_dictionary(plan.children[0], segment, limit, budget);
    if (query.kind != Query::Kind::kTermSet || segment.live != nullptr) return std::nullopt;
    const FieldInfo* field = segment.reader->field(query.field);
    if (field == nullptr || field->stats.sum_doc_frequency != field->stats.doc_count) return std::nullopt;
    TermCursor cursor = segment.reader->terms(query.field);
    uint64_t total = 0;
    for (bool has_term = query.term_set->first(&cursor, budget); has_term && total <= limit;
         has_term = query.term_set->next(&cursor, budget)) {
        total += cursor.info().doc_frequency;
    }
    return total;
}

bool has_equal_scores(const Plan& plan) {
    if (!plan.is_scored) return true;
    switch (plan.query->kind) {
        case Query::Kind::kAll:
        case Query::Kind::kTermSet:
        case Query::Kind::kNumbers:
        case Query::Kind::kAddresses:
        case Query::Kind::kExists:
        case Query::Kind::kConstant:
            return true;
        case Query::Kind::kBool:
            return std::ranges::count(plan.query->clauses, Occur::kShould, &Clause::occur) == 0 &&
                   std::ranges::all_of(plan.children, has_equal_scores);
        default:
            return false;
    }
}

uint64_t least_count(const Plan& plan, const ShardSegment& segment, size_t index) {
    const Query& query = *plan.query;
    if (query.is_term()) {
        const uint32_t documents = plan.slots[0][0][index].doc_frequency;
        return documents - std::min(documents, segment.live == nullptr ? 0 : segment.live->deleted_count());
    }
    const auto is_optional = [](const Clause& clause) { return clause.occur == Occur::kShould; };
    const bool is_union =
        query.kind == Query::Kind::kDisMax || (query.kind == Query::Kind::kBool && query.minimum_should_match <= 1 &&
                                               std::ranges::all_of(query.clauses, is_optional));
    if (!is_union) return known_count(plan, segment, index).value_or(0);
    uint64_t least = 0;
    for (const Plan& child : plan.children) least = std::max(least, least_count(child, segment, index));
    return least;
}

}  // namespace
}  // namespace queries

struct Weight::State {
    State(const ShardReader& shard, Budget* request_budget, const Statistics* statistics)
        : reader(shard), budget(request_budget), planner(shard, request_budget, statistics, nullptr) {}

    const ShardReader& reader;
    Budget* budget;
    queries::Planner planner;
    queries::Plan plan;
};

Weight::Weight(QueryPtr query, const ShardReader& reader, Scoring scoring, Budget* budget, const Statistics* statistics)
    : state_(std::make_unique<State>(reader, budget, statistics)) {
    state_->plan = state_->planner.plan(std::move(query), 1, scoring == Scoring::kAll);
}

Weight::~Weight() = default;

std::unique_ptr<Scorer> Weight::scorer(size_t segment) const {
    return std::make_unique<queries::WindowScorer>(state_->plan, true, state_->reader.segments()[segment], segment,
                                                   state_->budget);
}

std::optional<uint64_t> Weight::quick_count(size_t segment) const {
    return queries::known_count(state_->plan, state_->reader.segments()[segment], segment);
}

uint64_t Weight::least_count(size_t segment) const {
    return queries::least_count(state_->plan, state_->reader.segments()[segment], segment);
}

uint64_t Weight::count(size_t segment, uint64_t limit) const {
    const ShardSegment& counted = state_->reader.segments()[segment];
    std::optional<uint64_t> known = quick_count(segment);
    if (!known) known = queries::count_in_dictionary(state_->plan, counted, limit, state_->budget);
    return known ? *known : queries::WindowScorer(state_->plan, false, counted, segment, state_->budget).count(limit);
}

bool Weight::has_equal_scores() const {
    return queries::has_equal_scores(state_->plan);
}

Json Weight::explain(size_t segment, uint32_t document, bool* is_match) const {
    queries::Workspace workspace(*state_->reader.segments()[segment].reader, segment, state_->budget);
    queries::Explained explained = queries::explain_plan(state_->plan, document, &workspace);
    *is_match = explained.is_match;
    return std::move(explained.tree);
}

}  // namespace sandstore::search

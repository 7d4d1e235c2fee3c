#include "search/phases/query_phase.h"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "runtime/crc32c.h"
#include "search/base/error.h"
#include "search/mapping/mapping.h"
#include "search/phases/collapse.h"
#include "search/phases/top_documents.h"
#include "search/phases/top_hits_aggregation.h"
#include "search/query/score_function.h"

namespace sandstore::search {
namespace {

// A segment whose last blocks sort first, as in "newest first", is read in two passes: this fraction at its end gives
// a limit that lets the second pass skip most other blocks.
constexpr uint32_t kTailFraction = 16;

template <typename Predicate>
void keep_in_batch(Batch* batch, bool has_scores, Predicate keeps) {
    size_t kept = 0;
    for (size_t i = 0; i < batch->size; ++i) {
        if (!keeps(i)) continue;
        batch->documents[kept] = batch->documents[i];
        if (has_scores) batch->scores[kept] = batch->scores[i];
        ++kept;
    }
    batch->size = kept;
}

// Assigns documents to slices by id or by a number, so the slices agree even if they read different replicas.
class SliceFilter {
 public:
    SliceFilter(const SearchRequest::Slice& slice, const Mapping& mapping) : slice_(slice) {
        if (slice.field == "_id") return;
        field_ = mapping.find(slice.field);
        if (field_ == nullptr) illegal_argument("field ", slice.field, " not found");
        if (!field_->has_numbers()) illegal_argument("cannot load numeric doc values on ", slice.field);
    }

    void enter(const SegmentReader& segment) {
        if (field_ == nullptr) ids_ = segment.ids();
        if (field_ != nullptr) numbers_ = segment.numbers(field_->path);
    }

    bool contains(DocId doc) {
        const uint64_t value = field_ != nullptr ? static_cast<uint64_t>(numbers_.first(doc).value_or(0))
                                                 : crc32c(ids_.value(ids_.ordinals().first(doc).value_or(0)));
        return (((value ^ (value >> 32)) * 0x9E3779B97F4A7C15U) >> 32) % slice_.max == slice_.id;
    }

 private:
    const SearchRequest::Slice& slice_;
    const Field* field_ = nullptr;
    StringColumn ids_;
    NumericColumn numbers_;
};

class QueryPhase {
 public:
    QueryPhase(const ShardSearch& search, const ShardReader& reader, const QueryOptions& options,
               const ShardContext& context);
    QueryResult run();

 private:
    void prepare_aggregations(const QueryOptions& options);
    void prepare_hits(const QueryOptions& options);
    void count_by_statistics();
    std::vector<size_t> segment_order();
    bool needs_more_hits();
    void search_segment(size_t segment);
    void scan(size_t segment, DocId first, DocId end);
    bool skip_ahead(Scorer* scorer, DocId doc, DocId end);
    DocId first_competitive(DocId doc, DocId end);
    void process(size_t segment, Scorer* post_filter, Batch* batch);
    void cut_at_terminate_after(const Batch& accepted, Batch* batch);

    bool is_counting() const { return !is_segment_counted_ && static_cast<int64_t>(result_.total) <= count_limit_; }
    bool needs_every_match() const { return is_counting() || is_aggregating_ || is_exhaustive_; }
    bool has_stopped() const { return result_.timed_out || result_.terminated_early; }

    const ShardSearch& search_;
    const SearchRequest& request_;
    const ShardReader& reader_;
    const ShardContext& context_;
    int64_t deadline_ms_ = INT64_MAX;
    int64_t count_limit_;
    uint64_t terminate_after_ = 0;
    bool has_scores_ = false;
    bool tracks_max_score_ = false;
    bool is_exhaustive_ = false;  // No match may be skipped, for a reason other than counting or aggregating.
    bool drops_matches_ = false;  // Not every match of `weight_` is a hit.

    QueryContext query_context_;
    std::optional<ShardTopHits> top_hits_;
    std::optional<AggregationCollector> aggregations_;
    std::optional<Weight> weight_;
    std::optional<Weight> post_filter_;
    std::optional<SliceFilter> slice_;
    SortKeys keys_;
    std::optional<Hit> after_;
    std::optional<TopDocuments> top_;
    std::optional<GroupCollector> groups_;  // Instead of `top_`, with `collapse`.

    bool is_segment_counted_ = false;
    bool is_aggregating_ = false;  // In the current segment.
    QueryResult result_;
};

QueryPhase::QueryPhase(const ShardSearch& search, const ShardReader& reader, const QueryOptions& options,
                       const ShardContext& context)
    : search_(search),
      request_(search.request),
      reader_(reader),
      context_(context),
      count_limit_(request_.track_total_hits.value_or(SearchRequest::kCountDefault)),
      terminate_after_(request_.terminate_after),
      keys_(search.sort, reader, context.budget) {
    if (search.is_scroll) count_limit_ = options.is_later_page ? SearchRequest::kCountNone : SearchRequest::kCountAll;
    // A page that had timed out would hide the hits that it has missed from the following pages.
    if (request_.timeout_ms >= 0 && context.clock_ms && !search.is_scroll) {
        deadline_ms_ = context.clock_ms() + request_.timeout_ms;
    }
    if (terminate_after_ > 0) count_limit_ = SearchRequest::kCountAll;
    if (request_.aggregations && !options.is_later_page) prepare_aggregations(options);
    if (request_.hits.size > 0) prepare_hits(options);
    if (request_.slice) slice_.emplace(*request_.slice, *search.definition->mapping());
    has_scores_ = has_scores_ || request_.min_score;

    QueryPtr query = search.query;
    if (search.post_filter && aggregations_) {
        post_filter_.emplace(search.post_filter, reader, Scoring::kNone, context.budget);
    } else if (search.post_filter) {
        query = filtered_query(query, search.post_filter);
    }
    weight_.emplace(query, reader, has_scores_ ? Scoring::kAll : Scoring::kNone, context.budget, search.statistics());
    drops_matches_ = post_filter_ || slice_ || request_.min_score || terminate_after_ > 0;
}

void QueryPhase::prepare_aggregations(const QueryOptions& options) {
    query_context_ = search_.query_context(context_.budget);
    AggregationContext context;
    context.reader = &reader_;
    context.query = &query_context_;
    context.top_hits = &top_hits_.emplace(search_, reader_, context_.budget);
    context.alias_filter = search_.alias_filter.is_null() ? nullptr : &search_.alias_filter;
    context.is_only_shard = options.is_only_shard;
    context.buckets_max = options.buckets_max;
    has_scores_ = aggregations_.emplace(*request_.aggregations, context).needs_scores();
}

void QueryPhase::prepare_hits(const QueryOptions& options) {
    const HitOptions& hits = request_.hits;
    after_ = search_.search_after;
    if (options.position) {
        if (options.position->document >= reader_.doc_count()) illegal_argument("Cannot parse scroll id");
        const DocAddress address = reader_.address_of(options.position->document);
        keys_.enter(reader_.segments()[address.segment]);
        after_ = keys_.hit_of(address.doc, options.position->score);
    }
    if (request_.collapse) groups_.emplace(search_, reader_, context_.budget);
    if (!groups_) top_.emplace(&keys_, hits.from + hits.size, after_ ? &*after_ : nullptr, context_.budget);
    has_scores_ = has_scores_ || hits.tracks_scores || search_.sort.uses_scores();
    tracks_max_score_ = hits.tracks_scores && !hits.sort.empty() && !options.is_later_page;
    // Pruning may add up a score in another order. A scroll compares scores between pages, so they must be identical.
    const bool scrolls_by_score = search_.is_scroll && search_.sort.keys()[0].source == SortPlan::Key::Source::kScore;
    is_exhaustive_ = tracks_max_score_ || scrolls_by_score || groups_;
}

// The segment with the best bound comes first, where the order is free.
std::vector<size_t> QueryPhase::segment_order() {
    std::vector<size_t> order(reader_.segments().size());
    std::iota(order.begin(), order.end(), 0);
    if (!top_ || !keys_.has_bounds() || aggregations_ || terminate_after_ > 0 || order.size() < 2) return order;
    if (search_.sort.keys()[0].type == SortPlan::Key::Type::kString) return order;
    std::vector<int64_t> bounds;
    for (const ShardSegment& segment : reader_.segments()) {
        keys_.enter(segment);
        bounds.push_back(keys_.segment_bounds().low);
    }
    std::ranges::sort(order, [&](size_t a, size_t b) { return std::pair(bounds[a], a) < std::pair(bounds[b], b); });
    return order;
}

// Hits are counted only up to a limit. If the terms' frequencies already exceed it, pruning can start at once.
void QueryPhase::count_by_statistics() {
    if (!is_counting() || drops_matches_ || count_limit_ >= reader_.live_count()) return;
    uint64_t least = 0;
    for (size_t segment = 0; segment < reader_.segments().size(); ++segment) least += weight_->least_count(segment);
    if (static_cast<int64_t>(least) > count_limit_) result_.total = least;
}

QueryResult QueryPhase::run() {
    count_by_statistics();
    for (const size_t segment : segment_order()) {
        if (!has_stopped() && reader_.segments()[segment].live_count() > 0) search_segment(segment);
    }
    if (top_) result_.hits = std::move(top_->hits());
    if (groups_) result_.hits = groups_->finish();
    for (const Hit& hit : result_.hits) {
        if (hit.score < queries::kSuspectScoreMin) continue;
        const DocAddress address = reader_.address_of(hit.document);
        bool is_match = false;
        weight_->explain(address.segment, address.doc, &is_match);
    }
    if (request_.hits.sort.empty() && !result_.hits.empty()) result_.max_score = result_.hits.front().score;
    if (aggregations_) result_.aggregations = aggregations_->finish();
    return std::move(result_);
}

// Between segments. If all scores tie, the first matches are the hits.
bool QueryPhase::needs_more_hits() {
    if (!top_) return groups_.has_value();
    return is_exhaustive_ || !top_->is_full() || keys_.size() > 1 ||
           search_.sort.keys()[0].source != SortPlan::Key::Source::kScore || !weight_->has_equal_scores();
}

void QueryPhase::search_segment(size_t segment) {
    const ShardSegment& shard_segment = reader_.segments()[segment];
    is_aggregating_ = aggregations_.has_value();
    if (is_aggregating_ && is_match_all(*search_.query) && !aggregations_->needs_scores() && !slice_ &&
        !request_.min_score && terminate_after_ == 0) {
        aggregations_->collect_all(segment);
        is_aggregating_ = false;
    }
    const bool needs_hits = needs_more_hits();
    is_segment_counted_ = false;
    if (is_counting() && !drops_matches_ && !is_aggregating_) {
        std::optional<uint64_t> count = weight_->quick_count(segment);
        if (!count && !needs_hits && deadline_ms_ == INT64_MAX) {
            count = weight_->count(segment, static_cast<uint64_t>(count_limit_) - result_.total);
        }
        result_.total += count.value_or(0);
        is_segment_counted_ = count.has_value();
    }
    if (!needs_hits && !needs_every_match()) return;
    const DocId end = shard_segment.reader->doc_count();
    if (slice_) slice_->enter(*shard_segment.reader);
    if (!top_) return scan(segment, 0, end);

    keys_.enter(shard_segment);
    top_->begin_segment();
    DocId tail = end;
    if (keys_.has_bounds() && !aggregations_ && terminate_after_ == 0) {
        if (!needs_every_match() && !top_->can_compete(keys_.segment_bounds(), 0)) return;
        const uint32_t blocks = end / keys_.block_docs();
        if (blocks >= kTailFraction && keys_.block_bounds(blocks - 1).high < keys_.block_bounds(0).low) {
            tail = (blocks - blocks / kTailFraction) * keys_.block_docs();
            scan(segment, tail, end);
        }
    }
    scan(segment, 0, tail);
    top_->end_segment();
}

DocId QueryPhase::first_competitive(DocId doc, DocId end) {
    if (!top_) return end;
    if (!keys_.has_bounds()) return doc;
    const uint32_t block_docs = keys_.block_docs();
    while (doc < end && !top_->can_compete(keys_.block_bounds(doc / block_docs), doc)) {
        doc = (doc / block_docs + 1) * block_docs;
    }
    return doc;
}

// Tells the scorer what it may leave out from `doc` on. Returns false if nothing before `end` matters.
bool QueryPhase::skip_ahead(Scorer* scorer, DocId doc, DocId end) {
    if (needs_every_match()) return doc < end;
    const DocId next = first_competitive(doc, end);
    if (next >= end) return false;
    if (next > doc) scorer->skip_to(next);
    const SortPlan::Key& key = search_.sort.keys()[0];
    if (key.source == SortPlan::Key::Source::kScore && key.is_descending && top_->limit()) {
        // Documents come in order here, so with a single key a tie loses.
        const auto score = static_cast<float>(double_of_sortable(~*top_->limit()));
        scorer->set_min_score(keys_.size() == 1 ? std::nextafter(score, HUGE_VALF) : score);
    }
    return true;
}

void QueryPhase::scan(size_t segment, DocId first, DocId end) {
    if (!needs_every_match()) first = first_competitive(first, end);
    if (first >= end) return;
    const std::unique_ptr<Scorer> scorer = weight_->scorer(segment);
    const std::unique_ptr<Scorer> post_filter = post_filter_ ? post_filter_->scorer(segment) : nullptr;
    if (first > 0) scorer->skip_to(first);
    Batch batch;
    while (!has_stopped() && skip_ahead(scorer.get(), first, end) && scorer->next(&batch)) {
        first = batch.documents[batch.size - 1] + 1;
        while (batch.size > 0 && batch.documents[batch.size - 1] >= end) --batch.size;
        process(segment, post_filter.get(), &batch);
        if (deadline_ms_ != INT64_MAX && context_.clock_ms() > deadline_ms_) result_.timed_out = true;
    }
}

// `accepted` has the documents of `batch` that pass the post filter; the two may be the same object.
void QueryPhase::cut_at_terminate_after(const Batch& accepted, Batch* batch) {
    const uint64_t room = terminate_after_ - result_.total;
    if (terminate_after_ == 0 || accepted.size <= room) return;
    const DocId first_dropped = accepted.documents[room];
    while (batch->size > 0 && batch->documents[batch->size - 1] >= first_dropped) --batch->size;
    result_.terminated_early = true;
}

void QueryPhase::process(size_t segment, Scorer* post_filter, Batch* batch) {
    if (request_.min_score) {
        keep_in_batch(batch, true, [&](size_t i) { return batch->scores[i] >= *request_.min_score; });
    }
    if (slice_) keep_in_batch(batch, has_scores_, [&](size_t i) { return slice_->contains(batch->documents[i]); });
    std::optional<Batch> filtered;
    if (post_filter != nullptr) {
        filtered = *batch;
        keep_in_batch(&*filtered, has_scores_, [&](size_t i) { return post_filter->matches(batch->documents[i]); });
    }
    const Batch& accepted = filtered ? *filtered : *batch;
    cut_at_terminate_after(accepted, batch);
    if (is_aggregating_ && batch->size > 0) {
        aggregations_->collect(segment, {batch->documents.data(), batch->size},
                               has_scores_ ? batch->scores.data() : nullptr);
    }
    const size_t count = result_.terminated_early ? terminate_after_ - result_.total : accepted.size;
    if (!is_segment_counted_) result_.total += count;
    for (size_t i = 0; tracks_max_score_ && i < count; ++i)
        result_.max_score = std::fmax(result_.max_score, accepted.scores[i]);
    if (groups_)
        groups_->offer(segment, {accepted.documents.data(), count}, has_scores_ ? accepted.scores.data() : nullptr);
    if (!top_) return;
    std::array<int64_t, Batch::kCapacity> keys;
    keys_.read_first({accepted.documents.data(), count}, accepted.scores.data(), keys.data());
    top_->offer(keys.data(), {accepted.documents.data(), count}, has_scores_ ? accepted.scores.data() : nullptr);
}

}  // namespace

QueryResult run_query_phase(const ShardSearch& search, const ShardReader& reader, const QueryOptions& options,
                            const ShardContext& context) {
    return QueryPhase(search, reader, options, context).run();
}

}  // namespace sandstore::search

#include "search/phases/shard_searcher.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/phases/collapse.h"
#include "search/phases/hit_fetcher.h"
#include "search/phases/hybrid.h"
#include "search/phases/query_phase.h"
#include "search/phases/search_contexts.h"
#include "search/phases/top_documents.h"
#include "search/query/node.h"

namespace sandstore::search {
namespace {

// How long hits and replies wait for the coordinating node, which may itself be waiting for a slower shard.
constexpr int64_t kAwaitCoordinatorMs = 90'000;
constexpr size_t kParsedBytesPerByte = 16;  // An estimate of a prepared search's size from that of its JSON.

// Answers one request.
class PhaseHandler {
 public:
    PhaseHandler(const PhaseRequest& request, const ShardContext& shard, SearchContexts* contexts,
                 const SearcherLimits& limits)
        : request_(request), shard_(shard), contexts_(contexts), limits_(limits) {}

    std::string run();

 private:
    using Kind = SearchContext::Kind;

    std::string answer();
    std::string piece_of(std::string_view reply, uint64_t offset) const;
    SearchContexts::Pointer require(Kind kind, std::string_view token, int64_t keep_alive_ms = 0);
    SearchContext new_context() const;
    std::shared_ptr<const ShardReader> choose_reader(PhaseRequest* message);
    SearchContext prepare();
    std::string expand();
    std::string suggest(const SearchContext& context) const;
    std::string statistics();
    std::string query();
    std::string scroll();
    std::string reply_with_hits(SearchContext context, QueryResult result);
    std::string fetch();
    std::string advance();
    std::string open_point_in_time();
    std::string explain();

    PhaseRequest request_;
    SearchContexts::Pointer point_in_time_;
    const ShardContext& shard_;
    SearchContexts* contexts_;
    const SearcherLimits& limits_;
};

std::string PhaseHandler::run() {
    if (request_.kind == PhaseRequest::Kind::kContinue) {
        std::string piece = piece_of(require(Kind::kReply, request_.token)->text, request_.first);
        if (piece.back() == 0) contexts_->remove(Kind::kReply, request_.token, request_.owner);
        return piece;
    }
    std::string reply = answer();
    if (reply.size() <= limits_.reply_bytes_max) {
        reply.push_back(0);
        return reply;
    }
    std::string piece = piece_of(reply, 0);
    SearchContext rest = new_context();
    rest.bytes = reply.size();
    rest.text = std::move(reply);
    contexts_->put(Kind::kReply, request_.token, std::move(rest), kAwaitCoordinatorMs, shard_.wall_ms);
    return piece;
}

std::string PhaseHandler::piece_of(std::string_view reply, uint64_t offset) const {
    reply.remove_prefix(std::min<uint64_t>(offset, reply.size()));
    std::string piece(reply.substr(0, limits_.reply_bytes_max));
    piece.push_back(reply.size() > limits_.reply_bytes_max ? 1 : 0);
    return piece;
}

std::string PhaseHandler::answer() {
    const Kind scope = request_.scope == PhaseRequest::Scope::kScroll ? Kind::kScroll : Kind::kPointInTime;
    switch (request_.kind) {
        case PhaseRequest::Kind::kStatistics:
            return statistics();
        case PhaseRequest::Kind::kQuery:
            return query();
        case PhaseRequest::Kind::kScroll:
            return scroll();
        case PhaseRequest::Kind::kFetch:
            return fetch();
        case PhaseRequest::Kind::kAdvance:
            return advance();
        case PhaseRequest::Kind::kOpen:
            return open_point_in_time();
        case PhaseRequest::Kind::kList:
            return contexts_->list_points_in_time(request_.owner, shard_.wall_ms).dump();
        case PhaseRequest::Kind::kRelease:
            return str_cat(contexts_->remove(scope, request_.context, request_.owner));
        case PhaseRequest::Kind::kExplain:
            return explain();
        case PhaseRequest::Kind::kValidate:
            return describe_query(*prepare().search->query);
        case PhaseRequest::Kind::kExpand:
            return expand();
        default:
            fail(500, "illegal_state_exception", "unknown kind of search request [", request_.kind, "]");
    }
}

SearchContexts::Pointer PhaseHandler::require(Kind kind, std::string_view token, int64_t keep_alive_ms) {
    if (auto context = contexts_->find(kind, token, request_.owner, keep_alive_ms, shard_.wall_ms)) return context;
    uint32_t number = 0;
    for (const char byte : token.substr(0, 3)) number = number << 8 | static_cast<uint8_t>(byte);
    fail(404, kContextMissing, "No search context found for id [", number, "]");
}

SearchContext PhaseHandler::new_context() const {
    SearchContext context;
    context.owner = request_.owner;
    context.created_ms = request_.now_ms;
    return context;
}

// A point in time also replaces the message's alias filter.
std::shared_ptr<const ShardReader> PhaseHandler::choose_reader(PhaseRequest* message) {
    if (request_.scope != PhaseRequest::Scope::kPointInTime) return shard_.reader;
    point_in_time_ = require(Kind::kPointInTime, request_.context, request_.keep_alive_ms);
    message->alias_filter = point_in_time_->alias_filter;
    return point_in_time_->reader;
}

std::string PhaseHandler::expand() {
    PhaseRequest message = request_;
    const std::shared_ptr<const ShardReader> reader = choose_reader(&message);
    return search_groups(message, *reader, shard_);
}

std::string PhaseHandler::suggest(const SearchContext& context) const {
    const ShardSearch& search = *context.search;
    if (search.request.suggesters.empty() || request_.kind != PhaseRequest::Kind::kQuery) return {};
    HitOptions options = search.request.hits;
    options.tracks_scores = true;
    options.shows_explanation = false;
    HitFetcher fetcher(search, options, search.sort, *context.reader, shard_.budget);
    const auto render = [&fetcher](DocId document, float score) {
        const Hit hit{document, score, {}};
        return std::move(fetcher.fetch({&hit, 1}, SIZE_MAX).front());
    };
    return suggest_on_shard(search.request.suggesters, *context.reader, search.query_context(shard_.budget), render);
}

// One word becomes a clause for each field that it is searched in.
size_t expanded_bytes_of(const Query& query) {
    size_t bytes = sizeof(Query) + query.terms.size() * sizeof(std::string);
    for (const auto& clause : query.clauses) bytes += sizeof(clause) + expanded_bytes_of(*clause.query);
    return bytes;
}

// Returns a context with the reader to search and the prepared search.
SearchContext PhaseHandler::prepare() {
    SearchContext context = new_context();
    PhaseRequest message = request_;
    context.reader = choose_reader(&message);
    context.bytes = (message.body.size() + message.alias_filter.size()) * kParsedBytesPerByte;
    const uint64_t reserved_before = shard_.budget->reserved_bytes();
    context.search = std::make_shared<const ShardSearch>(message, shard_.definition, shard_.budget);
    context.bytes = std::max<size_t>(context.bytes, expanded_bytes_of(*context.search->query));
    // A short query can have large compiled patterns, which a scroll keeps.
    if (request_.scope == PhaseRequest::Scope::kScroll)
        context.bytes += shard_.budget->reserved_bytes() - reserved_before;
    return context;
}

std::string PhaseHandler::statistics() {
    const SearchContext context = prepare();
    std::string bytes;
    ByteWriter out(&bytes);
    Statistics::collect(context.search->query, *context.reader, shard_.budget).encode(&out);
    return bytes;
}

std::string PhaseHandler::query() {
    SearchContext context = prepare();
    QueryOptions options;
    options.is_only_shard = request_.is_only_shard;
    options.buckets_max = request_.buckets_max;
    const auto run_phase = context.search->request.hybrid ? run_hybrid_phase : run_query_phase;
    QueryResult result = run_phase(*context.search, *context.reader, options, shard_);
    if (request_.scope != PhaseRequest::Scope::kScroll) return reply_with_hits(std::move(context), std::move(result));
    context.total = result.total;
    context.max_score = result.max_score;
    contexts_->put(Kind::kScroll, request_.context, context, request_.keep_alive_ms, shard_.wall_ms);
    try {
        return reply_with_hits(std::move(context), std::move(result));
    } catch (const Error&) {
        contexts_->remove(Kind::kScroll, request_.context, request_.owner);
        throw;
    }
}

std::string PhaseHandler::scroll() {
    const SearchContexts::Pointer context = require(Kind::kScroll, request_.context, request_.keep_alive_ms);
    if (request_.prefers_stored_position && context->position) request_.position = context->position;
    QueryOptions options;
    options.is_later_page = true;
    options.position = request_.position;
    QueryResult result = run_query_phase(*context->search, *context->reader, options, shard_);
    result.total = context->total;
    result.max_score = context->max_score;
    return reply_with_hits(*context, std::move(result));
}

std::string PhaseHandler::reply_with_hits(SearchContext context, QueryResult result) {
    const ShardSearch& search = *context.search;
    const HitOptions& options = search.request.hits;
    std::vector<Hit>& hits = result.hits;
    std::vector<std::string> fetched;
    if (request_.is_only_shard) {
        hits.erase(hits.begin(), hits.begin() + std::min(options.from, static_cast<int64_t>(hits.size())));
        if (!hits.empty()) {
            fetched = HitFetcher(search, options, search.sort, *context.reader, shard_.budget)
                          .fetch(hits, limits_.fetch_bytes);
        }
    }
    const std::string encoded_hits = encode_hits(hits);
    if (search.request.hybrid) {
        for (Hit& hit : hits) hit.values.clear();  // They are scores, which a fetch must not show as `sort`.
    }
    const std::string groups = search.request.collapse ? encode_groups(search, *context.reader, hits) : "";
    const std::string suggestions = suggest(context);
    QueryReply reply;
    reply.total = result.total;
    reply.max_score = result.max_score;
    reply.timed_out = result.timed_out;
    if (search.request.terminate_after > 0) reply.terminated_early = result.terminated_early;
    reply.has_context = fetched.size() < hits.size();
    reply.has_explanations = options.shows_explanation;
    reply.page_size = options.size;
    reply.position = request_.position;
    reply.directions = search.sort.directions();
    reply.hits = encoded_hits;
    reply.fetched.assign(fetched.begin(), fetched.end());
    reply.aggregations = result.aggregations;
    reply.groups = groups;
    reply.suggestions = suggestions;
    std::string bytes = reply.encode();
    if (reply.has_context) {
        for (const Hit& hit : hits) context.bytes += memory_bytes_of(hit);
        context.hits = std::move(hits);
        contexts_->put(Kind::kHits, request_.token, std::move(context), kAwaitCoordinatorMs, shard_.wall_ms);
    }
    return bytes;
}

std::string PhaseHandler::fetch() {
    const auto release = [this] { contexts_->remove(Kind::kHits, request_.token, request_.owner); };
    std::string bytes;
    if (request_.first >= request_.end) {
        release();
        return bytes;
    }
    const SearchContexts::Pointer context = require(Kind::kHits, request_.token);
    if (request_.end > context->hits.size()) fail(500, "illegal_state_exception", "a fetch names unknown hits");
    const std::span<const Hit> hits = std::span(context->hits).subspan(request_.first, request_.end - request_.first);
    const ShardSearch& search = *context->search;
    try {
        HitFetcher fetcher(search, search.request.hits, search.sort, *context->reader, shard_.budget);
        const std::vector<std::string> fetched = fetcher.fetch(hits, limits_.fetch_bytes);
        ByteWriter out(&bytes);
        for (const std::string& hit : fetched) out.string(hit);
        if (fetched.size() == hits.size()) release();
    } catch (const Error&) {
        release();
        throw;
    }
    return bytes;
}

std::string PhaseHandler::advance() {
    SearchContext context = *require(Kind::kScroll, request_.context);
    context.position = request_.position;
    contexts_->put(Kind::kScroll, request_.context, std::move(context), 0, shard_.wall_ms);
    return {};
}

std::string PhaseHandler::open_point_in_time() {
    SearchContext context;
    if (request_.text.empty()) {
        context = new_context();
        context.reader = shard_.reader;
        context.alias_filter = request_.alias_filter;
    } else {
        context = *require(Kind::kPointInTime, request_.context);
        context.text = request_.text;
    }
    context.bytes = context.alias_filter.size() + context.text.size();
    contexts_->put(Kind::kPointInTime, request_.context, std::move(context), request_.keep_alive_ms, shard_.wall_ms);
    return {};
}

std::string PhaseHandler::explain() {
    const SearchContext context = prepare();
    const ShardSearch& search = *context.search;
    return HitFetcher(search, search.request.hits, search.sort, *context.reader, shard_.budget).explain(request_.text);
}

}  // namespace

ShardSearcher::ShardSearcher(const SearcherLimits& limits)
    : limits_(limits), contexts_(std::make_unique<SearchContexts>(limits)) {}

ShardSearcher::~ShardSearcher() = default;

std::string ShardSearcher::handle(std::string_view request, const ShardContext& context) {
    return PhaseHandler(PhaseRequest::decode(request), context, contexts_.get(), limits_).run();
}

void ShardSearcher::expire(int64_t wall_ms) {
    contexts_->expire(wall_ms);
}

bool ShardSearcher::has_contexts() const {
    return !contexts_->empty();
}

}  // namespace sandstore::search

#include "search/phases/coordinator.h"

#include <algorithm>

#include "search/phases/collapse.h"
#include "search/phases/hybrid.h"
#include "search/query/fixed_statistics.h"

namespace sandstore::search {
namespace {

constexpr size_t kSearchBodyBytesMax = size_t{12} << 20;  // It must fit into one message to a shard.
constexpr size_t kLightRoundBytes = size_t{64} << 10;

}  // namespace

CheckedSearch::CheckedSearch(Json body, const SearchOptions& options) : text(body.is_null() ? "{}" : body.dump()) {
    if (text.size() > kSearchBodyBytesMax) {
        illegal_argument("the search request has [", text.size(), "] bytes; the limit is [", kSearchBodyBytesMax, "]");
    }
    if (options.has_plain_total && body.find("track_total_hits") == nullptr && (body.is_object() || body.is_null())) {
        body["track_total_hits"] = true;
        text = body.dump();
    }
    lookups = find_terms_lookups(body);
    request = SearchRequest::parse(std::move(body));
    request.validate(options.scroll_ms > 0);
    request.query = Json();
    request.post_filter = Json();
    if (request.hybrid) request.hybrid->queries.clear();
    const int64_t count_limit = request.track_total_hits.value_or(SearchRequest::kCountAll);
    if (options.has_plain_total && count_limit != SearchRequest::kCountAll &&
        count_limit != SearchRequest::kCountNone) {
        illegal_argument("[rest_total_hits_as_int] cannot be used if the tracking of total hits is not accurate, got ",
                         count_limit);
    }
    if (request.pit_id) point_in_time = SearchId::decode(*request.pit_id, PhaseRequest::Scope::kPointInTime);
}

Coordinator::Coordinator(CheckedSearch search, std::vector<SearchTarget> targets, SearchOptions options)
    : options_(std::move(options)), search_(std::move(search)), budget_(options_.memory_bytes_max) {
    if (search_->point_in_time) {
        scope_ = PhaseRequest::Scope::kPointInTime;
        context_ = search_->point_in_time->context;
    } else if (options_.scroll_ms > 0) {
        scope_ = PhaseRequest::Scope::kScroll;
        context_ = options_.token;
    }
    shards_.reserve(targets.size());
    for (SearchTarget& target : targets) {
        if (scope_ == PhaseRequest::Scope::kNone) required_nodes_.push_back(target.address.node);
        shards_.push_back({std::move(target)});
    }
}

Coordinator::Coordinator(const SearchId& scroll, SearchOptions options)
    : options_(std::move(options)),
      scope_(PhaseRequest::Scope::kScroll),
      context_(scroll.context),
      uses_stored_positions_(scroll.is_first_page),
      budget_(options_.memory_bytes_max) {
    for (const SearchId::Shard& shard : scroll.shards) {
        shards_.push_back({{shard.address}, shard.position});
        shards_.back().has_scroll = !shard.address.node.empty();
    }
}

std::string Coordinator::request(size_t number) const {
    const Shard& shard = shards_[number];
    PhaseRequest message;
    message.scope = scope_;
    message.token = options_.token;
    message.context = context_;
    message.owner = options_.owner;
    if (shard.continues) {
        message.kind = PhaseRequest::Kind::kContinue;
        message.first = shard.incoming.size();
        return message.encode();
    }
    if (phase_ == Phase::kFetch || (phase_ == Phase::kClose && shard.has_hits)) {
        message.kind = PhaseRequest::Kind::kFetch;
        message.first = shard.first + shard.fetched.size();
        message.end = phase_ == Phase::kFetch ? shard.end : 0;
        return message.encode();
    }
    message.position = shard.position;
    if (phase_ == Phase::kClose) {
        message.kind =
            failure_ || options_.scroll_ms == 0 ? PhaseRequest::Kind::kRelease : PhaseRequest::Kind::kAdvance;
        return message.encode();
    }
    message.is_only_shard = shards_.size() == 1 && !is_hybrid();
    message.keep_alive_ms = options_.scroll_ms;
    if (!search_) {
        message.kind = PhaseRequest::Kind::kScroll;
        message.prefers_stored_position = uses_stored_positions_;
        return message.encode();
    }
    message.kind = phase_ == Phase::kStatistics ? PhaseRequest::Kind::kStatistics : PhaseRequest::Kind::kQuery;
    if (phase_ == Phase::kExpand) message.kind = PhaseRequest::Kind::kExpand;
    message.text = groups_;
    message.shard = shard.target.address.shard;
    if (search_->point_in_time) message.keep_alive_ms = search_->request.pit_keep_alive_ms;
    message.now_ms = options_.now_ms;
    message.body = search_->text;
    message.alias_filter = shard.target.alias_filter;
    message.boost = shard.target.boost;
    message.statistics = statistics_;
    message.buckets_max = options_.buckets_max;
    return message.encode();
}

void Coordinator::on_reply(size_t number, const std::string& node, std::string reply) {
    Shard& shard = shards_[number];
    shard.target.address.node = node;
    if (phase_ == Phase::kClose) {
        (shard.has_hits ? shard.has_hits : shard.has_scroll) = false;
        return;
    }
    if (phase_ == Phase::kQuery && scope_ == PhaseRequest::Scope::kScroll) shard.has_scroll = true;
    try {
        const bool is_first_piece = !std::exchange(shard.continues, take_continuation_flag(&reply));
        budget_.reserve(2 * reply.size(), "search results");  // The response holds them again.
        received_bytes_ += reply.size();
        if (!is_first_piece) shard.incoming += reply;
        if (is_first_piece) shard.incoming = std::move(reply);
    } catch (const Error& error) {
        shard.continues = false;
        abort(error);
    }
}

void Coordinator::abort(const Error& error) {
    if (!failure_ && phase_ != Phase::kClose) failure_ = error;
}

void Coordinator::on_failure(size_t number, const std::string& node, Error error) {
    Shard& shard = shards_[number];
    if (phase_ == Phase::kClose) return on_reply(number, shard.target.address.node, "");
    if (!node.empty()) shard.target.address.node = node;
    shard.continues = false;
    shard.has_hits = false;
    // A shard without selected hits was only asked to release them.
    if (phase_ != Phase::kFetch || shard.first < shard.end) shard.error = std::move(error);
}

bool Coordinator::is_next_round_light() const {
    if (phase_ == Phase::kStart || phase_ == Phase::kClose) return true;
    if (!search_ || !search_->request.aggregations) return received_bytes_ <= kLightRoundBytes;
    return received_bytes_ <= kLightRoundBytes / 4 && search_->request.aggregations->is_reduced_quickly();
}

std::vector<size_t> Coordinator::shards_where(bool (*is_wanted)(const Shard&)) const {
    std::vector<size_t> round;
    for (size_t number = 0; number < shards_.size(); ++number) {
        if (is_wanted(shards_[number])) round.push_back(number);
    }
    return round;
}

std::vector<size_t> Coordinator::next_round() {
    while (phase_ != Phase::kDone) {
        try {
            if (std::vector<size_t> round = advance(); !round.empty()) return round;
        } catch (const Error& error) {
            failure_ = error;
        }
    }
    return {};
}

// Returns the next round, which is empty if the phase has changed and no shard takes part.
std::vector<size_t> Coordinator::advance() {
    if (failure_ || phase_ == Phase::kClose) return close();
    std::vector<size_t> incomplete = shards_where([](const Shard& shard) { return shard.continues; });
    if (!incomplete.empty()) return incomplete;
    if (phase_ == Phase::kStart) return start();
    if (phase_ == Phase::kStatistics) return after_statistics();
    if (phase_ == Phase::kExpand) return after_expand();
    return phase_ == Phase::kQuery ? after_query() : after_fetch();
}

std::vector<size_t> Coordinator::start() {
    for (Shard& shard : shards_) {
        const ShardAddress& address = shard.target.address;
        if (!address.node.empty() || (search_ && !search_->point_in_time)) continue;
        shard.error.emplace(503, "no_shard_available_action_exception",
                            str_cat("[", address.index, "][", address.shard, "] failed when the ",
                                    search_ ? "point in time" : "scroll", " was opened"));
    }
    if (options_.uses_fixed_statistics) {
        ByteWriter out(&statistics_);
        fixed_statistics().encode(&out);
    }
    phase_ = search_ && options_.uses_global_statistics && shards_.size() > 1 ? Phase::kStatistics : Phase::kQuery;
    return shards_where([](const Shard& shard) { return !shard.error; });
}

std::vector<size_t> Coordinator::after_statistics() {
    check_failures("dfs");
    Statistics sum;
    for (const Shard& shard : shards_) {
        ByteReader in(shard.incoming);
        if (!shard.error) sum.merge(Statistics::decode(&in));
    }
    ByteWriter out(&statistics_);
    sum.encode(&out);
    phase_ = Phase::kQuery;
    return shards_where([](const Shard& shard) { return !shard.error; });
}

std::string_view Coordinator::keep_reply(Shard* shard) {
    return buffers_.emplace_back(std::exchange(shard->incoming, {}));
}

std::vector<size_t> Coordinator::after_query() {
    uint64_t size = 0;
    for (Shard& shard : shards_) {
        if (shard.error) continue;
        shard.reply = QueryReply::decode(keep_reply(&shard));
        shard.has_hits = shard.reply.has_context;
        shard.fetched = std::move(shard.reply.fetched);
        shard.position = shard.reply.position;
        size = shard.reply.page_size;
    }
    check_failures("query");
    for (const Shard& shard : shards_) {
        if (shard.reply.timed_out && !options_.allows_partial_results) {
            throw search_phase_error("query", "Partial shards failure",
                                     {{shard.target.address, Error(504, "timeout_exception", "Time exceeded")}});
        }
    }
    if (is_hybrid()) {
        float max_score = kNoScore;
        page_ = merge_hybrid_hits(search_->request, replies(), &max_score);
        for (Shard& shard : shards_) shard.reply.max_score = max_score;
    } else {
        page_ = merge_hits(replies(), search_ && shards_.size() > 1 ? search_->request.hits.from : 0, size);
    }
    for (const MergedHit& hit : page_) {
        Shard& shard = shards_[hit.shard];
        shard.first = shard.end == 0 ? hit.rank : std::min(shard.first, hit.rank);
        shard.end = std::max(shard.end, hit.rank + 1);
    }
    phase_ = Phase::kFetch;
    return shards_where([](const Shard& shard) { return shard.has_hits; });
}

std::vector<size_t> Coordinator::after_fetch() {
    bool has_lost_replica = false;
    for (Shard& shard : shards_) {
        if (shard.error && shard.first < shard.end) {
            has_lost_replica = has_lost_replica || shard.error->status == 503 || shard.error->type == kContextMissing;
        }
        if (!shard.has_hits) continue;
        const size_t before = shard.fetched.size();
        for (ByteReader in(keep_reply(&shard)); !in.at_end();) shard.fetched.push_back(in.string());
        shard.has_hits = shard.first + shard.fetched.size() < shard.end;
        if (shard.has_hits && shard.fetched.size() == before)
            fail(500, "illegal_state_exception", "empty fetch result");
    }
    if (has_lost_replica && !required_nodes_.empty()) return restart();
    check_failures("fetch");
    std::vector<size_t> round = shards_where([](const Shard& shard) { return shard.has_hits; });
    if (!round.empty()) return round;
    for (const MergedHit& hit : page_) {
        if (!shards_[hit.shard].error) shards_[hit.shard].position = hit.position;
    }
    if (search_ && search_->request.collapse && !search_->request.collapse->inner_hits.empty() && !page_.empty()) {
        for (const MergedHit& hit : page_) ByteWriter(&groups_).string(hit.group);
        phase_ = Phase::kExpand;
        return shards_where([](const Shard& shard) { return !shard.error; });
    }
    render();
    return close();
}

std::vector<size_t> Coordinator::after_expand() {
    std::vector<std::string_view> answers;
    for (Shard& shard : shards_) {
        // Only a shard that has answered the query has a page size.
        if (shard.error && shard.error->status == 503 && shard.reply.page_size > 0 && !required_nodes_.empty()) {
            return restart();
        }
        if (!shard.error) answers.push_back(keep_reply(&shard));
    }
    check_failures("expand");
    inner_hits_ = merge_inner_hits(*search_->request.collapse, page_.size(), answers, options_.has_plain_total);
    render();
    return close();
}

// A replica was lost between the query and the fetch. Another one can answer, but only from the start. Happens once.
std::vector<size_t> Coordinator::restart() {
    for (size_t number = 0; number < shards_.size(); ++number) {
        shards_[number] = {std::move(shards_[number].target)};
        shards_[number].target.address.node = required_nodes_[number];
    }
    required_nodes_.clear();
    buffers_.clear();
    statistics_.clear();
    groups_.clear();
    budget_ = Budget(options_.memory_bytes_max);
    return start();
}

// Releases what the shards still keep for this request. A scroll's positions are stored only now, when the response is
// ready, so that a page that has failed is returned again.
std::vector<size_t> Coordinator::close() {
    if (phase_ != Phase::kClose) {
        const bool releases = failure_ ? search_.has_value() : options_.scroll_ms == 0;
        const bool advances = !failure_ && uses_stored_positions_;
        for (Shard& shard : shards_) {
            // After a failure in the query round the reply is unread, and may have come with hits to fetch.
            if (phase_ == Phase::kQuery && !shard.error && !shard.incoming.empty()) shard.has_hits = true;
            shard.continues = false;
            shard.has_scroll = shard.has_scroll && (releases || (advances && !shard.error && shard.first < shard.end));
        }
    }
    std::vector<size_t> round = shards_where([](const Shard& shard) { return shard.has_hits || shard.has_scroll; });
    phase_ = round.empty() ? Phase::kDone : Phase::kClose;
    return round;
}

std::vector<const QueryReply*> Coordinator::replies() const {
    std::vector<const QueryReply*> list;
    list.reserve(shards_.size());
    for (const Shard& shard : shards_) list.push_back(shard.error ? nullptr : &shard.reply);
    return list;
}

std::vector<ShardFailure> Coordinator::failures() const {
    std::vector<ShardFailure> list;
    for (const Shard& shard : shards_) {
        if (shard.error) list.push_back({shard.target.address, *shard.error});
    }
    return list;
}

void Coordinator::check_failures(std::string_view phase) const {
    const std::vector<ShardFailure> list = failures();
    if (list.empty()) return;
    if (list.size() == shards_.size()) throw search_phase_error(phase, "all shards failed", list);
    if (!options_.allows_partial_results) throw search_phase_error(phase, "Partial shards failure", list);
}

}  // namespace sandstore::search

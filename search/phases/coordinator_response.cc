// Renders the response of a search from the shards' results.
#include "search/phases/coordinator.h"
#include "search/phases/hybrid.h"
#include "search/phases/top_hits_aggregation.h"

namespace sandstore::search {
namespace {

void make_inner_totals_plain(Json* hit) {
    Json* inner_hits = hit->find("inner_hits");
    if (inner_hits == nullptr) return;
    for (Json::Member& named : inner_hits->members()) {
        Json& hits = named.value["hits"];
        if (hits.get("total").is_object()) hits["total"] = Json(hits.get("total").get("value"));
        for (Json& inner : hits["hits"].items()) make_inner_totals_plain(&inner);
    }
}

// Completes the hit that `out` ends with, from `start` on. It may have the inner hits of nested queries, which a shard
// has rendered. `of_group` has those of `collapse`, or is empty.
void finish_inner_hits(size_t start, std::string_view of_group, bool has_plain_total, std::string* out) {
    if (of_group.empty() && !has_plain_total) return;
    if (out->find("\"inner_hits\":", start) == std::string::npos) {
        if (of_group.empty()) return;
        out->back() = ',';
        return str_append(out, "\"inner_hits\":", of_group, "}");
    }
    Json hit = Json::parse(std::string_view(*out).substr(start));
    if (of_group.empty() && hit.find("inner_hits") == nullptr) return;  // The name is only in the source.
    Json group = of_group.empty() ? Json() : Json::parse(of_group);
    for (auto& [name, hits] : group.members()) hit["inner_hits"][name] = std::move(hits);
    if (has_plain_total) make_inner_totals_plain(&hit);
    out->resize(start);
    hit.append_to(out);
}

}  // namespace

std::string Coordinator::next_scroll_id() const {
    SearchId id;
    id.context = context_;
    id.is_first_page = search_.has_value();
    for (const Shard& shard : shards_) {
        id.shards.push_back({shard.target.address, shard.position});
        if (!shard.has_scroll) id.shards.back().address.node.clear();
    }
    return id.encode();
}

void Coordinator::render_hits() {
    const bool counts_all = scope_ == PhaseRequest::Scope::kScroll;
    const int64_t count_limit = counts_all ? SearchRequest::kCountAll
                                           : search_->request.track_total_hits.value_or(SearchRequest::kCountDefault);
    Json summary = summarize_hits(replies(), count_limit, options_.has_plain_total);
    if (shards_.empty()) summary["max_score"] = 0.0F;
    tail_ += ",\"hits\":";
    summary.append_to(&tail_);
    tail_.resize(tail_.size() - std::string_view("]}").size());
    for (const MergedHit& hit : page_) {
        const Shard& shard = shards_[hit.shard];
        if (shard.error) continue;
        if (hit.rank - shard.first >= shard.fetched.size())
            fail(500, "illegal_state_exception", "a hit was not fetched");
        std::string_view text = shard.fetched[hit.rank - shard.first];
        if (tail_.back() != '[') tail_ += ',';
        const size_t start = tail_.size();
        if (shard.reply.has_explanations) {
            const ShardAddress& address = shard.target.address;
            const std::string name = str_cat("[", address.index, "][", address.shard, "]");
            Json::object({{"_shard", name}, {"_node", address.node}}).append_to(&tail_);
            tail_.back() = ',';
            text.remove_prefix(1);
        }
        tail_ += text;
        if (is_hybrid()) set_rendered_score(hit.position.score, start, &tail_);
        const std::string_view of_group = inner_hits_.empty() ? std::string_view() : inner_hits_[&hit - page_.data()];
        finish_inner_hits(start, of_group, options_.has_plain_total, &tail_);
    }
    tail_ += "]}";
}

void Coordinator::render() {
    bool timed_out = false;
    std::optional<bool> terminated_early;
    uint64_t total = 0;
    std::vector<std::string_view> partial_aggregations;
    std::vector<std::string_view> suggestions;
    for (const Shard& shard : shards_) {
        if (shard.error) continue;
        timed_out = timed_out || shard.reply.timed_out;
        if (shard.reply.terminated_early && terminated_early != true) terminated_early = shard.reply.terminated_early;
        total += shard.reply.total;
        partial_aggregations.push_back(shard.reply.aggregations);
        if (!shard.reply.suggestions.empty()) suggestions.push_back(shard.reply.suggestions);
    }
    const std::string terminated = terminated_early ? str_cat("\"terminated_early\":", *terminated_early, ",") : "";
    const std::string shards = render_shard_counts(shards_.size(), failures()).dump();
    if (options_.is_count) {
        head_ = str_cat("{", terminated, "\"count\":", total, ",\"_shards\":", shards, "}");
        return;
    }
    head_ = "{";
    if (options_.scroll_ms > 0) str_append(&head_, "\"_scroll_id\":\"", next_scroll_id(), "\",");
    if (scope_ == PhaseRequest::Scope::kPointInTime)
        str_append(&head_, "\"pit_id\":\"", *search_->request.pit_id, "\",");
    tail_.reserve(received_bytes_ + 512);
    str_append(&tail_, ",\"timed_out\":", timed_out, ",", terminated, "\"_shards\":", shards);
    render_hits();
    if (search_ && search_->request.aggregations && !shards_.empty()) {
        CoordinatorTopHits top_hits(options_.has_plain_total);
        const ReduceOptions reduce{&budget_, &top_hits, options_.has_typed_keys, options_.buckets_max};
        tail_ += ",\"aggregations\":";
        try {
            search_->request.aggregations->reduce(partial_aggregations, reduce).append_to(&tail_);
        } catch (const Error& error) {
            throw reduce_phase_error(error);
        }
    }
    if (search_ && !suggestions.empty()) {
        tail_ += ",\"suggest\":";
        merge_suggestions(search_->request.suggesters, suggestions, options_.has_typed_keys).append_to(&tail_);
    }
    tail_ += '}';
    buffers_.clear();
}

std::string Coordinator::finish(uint64_t took_ms) {
    if (failure_) throw Error(*failure_);
    if (options_.is_count) return std::move(head_);
    str_append(&head_, "\"took\":", took_ms);
    tail_.insert(0, head_);
    return std::move(tail_);
}

}  // namespace sandstore::search

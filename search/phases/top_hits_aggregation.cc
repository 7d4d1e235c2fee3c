#include "search/phases/top_hits_aggregation.h"

#include <cmath>

#include "search/base/error.h"
#include "search/phases/hit_fetcher.h"
#include "search/phases/hit_merger.h"
#include "search/phases/top_documents.h"

namespace sandstore::search {
namespace {

HitOptions checked_top_hits_options(const Json& body, const IndexSettings& settings) {
    HitOptions options = HitOptions::of_top_hits(body);
    if (options.from + options.size > settings.max_inner_result_window) {
        illegal_argument(
            "Top hits result window is too large, the top hits aggregator's from + size must be less than ",
            "or equal to: [", settings.max_inner_result_window, "] but was [", options.from + options.size,
            "]. This limit can be set by changing the [index.max_inner_result_window] index level setting.");
    }
    if (options.from + options.size == 0) illegal_argument("numHits must be > 0: set the [size] of [top_hits]");
    check_fetch_limits(options, settings);
    return options;
}

class BucketHitsCollector final : public TopHitsCollector {
 public:
    BucketHitsCollector(const ShardSearch& search, const Json& body, const ShardReader& reader, Budget* budget,
                        const Field* nested)
        : reader_(reader),
          budget_(budget),
          options_(checked_top_hits_options(body, search.definition->settings())),
          sort_(options_.sort, search.query_context(budget), false),
          keys_(sort_, reader, budget),
          fetcher_(search, options_, sort_, reader, budget, {nested, nullptr}) {}

    bool needs_scores() const override { return options_.tracks_scores || sort_.uses_scores(); }

    void collect(size_t segment, std::span<const uint32_t> documents, std::span<const uint32_t> buckets,
                 std::span<const float> scores) override {
        if (segment != segment_) {
            end_segment();
            keys_.enter(reader_.segments()[segment]);
            segment_ = segment;
        }
        first_keys_.resize(documents.size());
        keys_.read_first(documents, scores.data(), first_keys_.data());
        for (size_t i = 0; i < documents.size(); ++i) {
            Bucket& bucket = open_bucket(buckets[i]);
            const float score = scores.empty() ? 0 : scores[i];
            ++bucket.total;
            bucket.max_score = std::fmax(bucket.max_score, score);
            bucket.top.offer(first_keys_[i], documents[i], score);
        }
    }

    std::string result(uint32_t number) override {
        end_segment();
        QueryReply reply;
        if (number >= buckets_.size() || buckets_[number] == nullptr) return reply.encode();
        Bucket& bucket = *buckets_[number];
        const std::string hits = encode_hits(bucket.top.hits());
        const std::vector<std::string> fetched = fetcher_.fetch(bucket.top.hits(), SIZE_MAX);
        reply.total = bucket.total;
        if (options_.sort.empty() || options_.tracks_scores) reply.max_score = bucket.max_score;
        reply.page_size = options_.size;
        reply.directions = sort_.directions();
        reply.hits = hits;
        reply.fetched.assign(fetched.begin(), fetched.end());
        return reply.encode();
    }

 private:
    struct Bucket {
        TopDocuments top;
        uint64_t total = 0;
        float max_score = kNoScore;
        bool is_open = false;  // It has documents of the current segment.
    };

    Bucket& open_bucket(uint32_t number) {
        if (number >= buckets_.size()) {
            budget_->reserve((number + 1 - buckets_.size()) * 2 * sizeof(void*), "top_hits");
            buckets_.resize(size_t{number} + 1);
        }
        if (buckets_[number] == nullptr) {
            budget_->reserve(sizeof(Bucket) + keys_.size() * sizeof(int64_t), "top_hits");
            buckets_[number] =
                std::make_unique<Bucket>(Bucket{TopDocuments(&keys_, options_.from + options_.size, nullptr, budget_)});
        }
        Bucket& bucket = *buckets_[number];
        if (!std::exchange(bucket.is_open, true)) {
            bucket.top.begin_segment();
            open_.push_back(&bucket);
        }
        return bucket;
    }

    void end_segment() {
        for (Bucket* bucket : open_) {
            bucket->top.end_segment();
            bucket->is_open = false;
        }
        open_.clear();
    }

    const ShardReader& reader_;
    Budget* budget_;
    const HitOptions options_;
    const SortPlan sort_;
    SortKeys keys_;
    HitFetcher fetcher_;
    size_t segment_ = SIZE_MAX;
    std::vector<int64_t> first_keys_;
    std::vector<std::unique_ptr<Bucket>> buckets_;
    std::vector<Bucket*> open_;
};

}  // namespace

std::unique_ptr<TopHitsCollector> ShardTopHits::make_collector(const Json& body) {
    return std::make_unique<BucketHitsCollector>(search_, body, reader_, budget_, nested_);
}

Json CoordinatorTopHits::merge(const Json& body, const std::vector<std::string_view>& results) {
    std::vector<QueryReply> decoded;
    std::vector<const QueryReply*> replies;
    decoded.reserve(results.size());
    replies.reserve(results.size());
    uint64_t size = 0;
    for (const std::string_view result : results) {
        replies.push_back(&decoded.emplace_back(QueryReply::decode(result)));
        size = std::max(size, replies.back()->page_size);
    }
    const Json* from = body.find("from");
    Json hits = summarize_hits(replies, SearchRequest::kCountAll, has_plain_total_);
    Json& list = hits["hits"];
    for (const MergedHit& hit : merge_hits(replies, from != nullptr ? from->as_int32("from") : 0, size)) {
        if (hit.rank >= decoded[hit.shard].fetched.size()) corrupt("a top_hits result lacks a document");
        list.push(Json::raw(std::string(decoded[hit.shard].fetched[hit.rank])));
    }
    return hits;
}

}  // namespace sandstore::search

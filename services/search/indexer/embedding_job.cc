#include "services/search/indexer/embedding_job.h"

#include <algorithm>

#include "services/cluster/router.h"
#include "services/search/indexer/source_document.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr size_t kQueuedEmbeddingsMax = 4096;  // Files, with those that are set aside.
constexpr size_t kWaitingEmbeddingsMin = 128;  // Below it, the queue is refilled.
// After this time a file stores the vectors that it has, and the other files get their turn.
constexpr uint64_t kEmbeddingTurnUs = 10'000'000;
constexpr std::string_view kRefusedPassagesQuery = R"({"nested": {"path": "passages", "score_mode": "none",
    "query": {"bool": {"must_not": {"exists": {"field": "passages.vector"}}}}}})";

}  // namespace

EmbeddingJob::EmbeddingJob(Shared& shared, AttachedIndex& index, EmbeddingModel model, std::function<bool()> may_write)
    : shared_(shared),
      index_(index),
      source_(source_of(*index.definition()).value()),
      model_(std::move(model)),
      may_write_(std::move(may_write)),
      reuse_(shared, index, passages_per_file_max(model_), source_.sends_secrets),
      review_(shared.router),
      files_(shared.router, {.slots = Embeddings::kFilesAtOnce}, std::bind_front(&EmbeddingJob::embed_file, this)) {
    index.before_write = std::bind_front(&VectorReuse::add_passages, &reuse_);
    batcher_.emplace(keep_batching());
}

std::string EmbeddingJob::problem() const {
    return shared_.embeddings == nullptr ? kNoEmbeddingsServer : shared_.embeddings->problem_with(model_);
}

Task<> EmbeddingJob::end_round(int64_t synced_ms, bool has_changes, EmbeddingProgress* progress) {
    if (shared_.embeddings != nullptr) shared_.embeddings->watch(model_);
    reuse_.forget_if_idle();
    needs_count_ = needs_count_ || has_changes;
    // A file that finishes during this round is still counted as pending, so it must hold the lag back for this round.
    int64_t counted_ms = oldest_behind_ms(synced_ms);
    if (needs_count_) co_await count(progress);
    synced_ms_ = synced_ms;
    queued_ms_ = std::max(queued_ms_, progress->embedded_ms);  // That of an earlier job.
    forget_future_times();
    if (progress->pending == 0) {
        behind_ms_.clear();
        listed_after_.clear();
        queued_ms_ = counted_ms = synced_ms;
    } else if (waiting() < kWaitingEmbeddingsMin && files_.size() < kQueuedEmbeddingsMax) {
        co_await queue_pending();
    }
    const bool is_idle = waiting() == 0 && progress->pending <= std::ssize(files_.set_aside());
    if (is_idle && progress->partial + progress->truncated > 0 && problem().empty()) co_await queue_refused();
    progress->embedded_ms = oldest_behind_ms(std::min(queued_ms_, counted_ms));
    progress->error = problem();
    if (progress->error.empty() && progress->pending > 0) progress->error = shared_.embeddings->pause_reason();
    if (progress->error.empty() && progress->pending > 0) progress->error = files_.failure();
    round_ended_.notify_all();
}

int64_t EmbeddingJob::oldest_behind_ms(int64_t latest_ms) const {
    for (const auto& file : behind_ms_) latest_ms = std::min(latest_ms, file.second);
    return latest_ms;
}

// After the clock was set back, such times would claim that pending files have their vectors.
void EmbeddingJob::forget_future_times() {
    const auto now_ms = static_cast<int64_t>(shared_.router.wall_us() / 1000);
    const auto forget = [now_ms](int64_t& time_ms) { time_ms = time_ms > now_ms ? 0 : time_ms; };
    forget(queued_ms_);
    forget(listing_ms_);
    for (auto& file : behind_ms_) forget(file.second);
}

Task<> EmbeddingJob::count(EmbeddingProgress* progress) {
    Json body = Json::object({{"size", 0}, {"track_total_hits", false}});
    body["aggs"]["statuses"]["terms"].add("field", kPassagesStatusField);
    needs_count_ = false;
    Json response;
    try {
        response = co_await index_.search(std::move(body));
    } catch (const std::exception&) {
        needs_count_ = true;
        throw;
    }
    std::map<std::string, int64_t> files;
    for (const Json& bucket : response.get("aggregations").get("statuses").get("buckets").items())
        files[bucket.get("key").text()] = bucket.get("doc_count").as_int64("doc_count");
    progress->pending = files[kPassagesPending];
    progress->truncated = files[kPassagesTruncated];
    progress->partial = files[kPassagesPartial];
}

Task<> EmbeddingJob::queue_pending() {
    if (listed_after_.empty()) listing_ms_ = synced_ms_;
    Json query;
    query["term"].add(kPassagesStatusField, kPassagesPending);
    const std::vector<IndexedEntry> page = co_await index_.find(std::move(query), listed_after_);
    const std::set<std::string> queued(new_files_.begin(), new_files_.end());
    for (const IndexedEntry& document : page) {
        behind_ms_.try_emplace(document.key, queued_ms_);
        if (!files_.contains(document.key) && !queued.contains(document.key)) new_files_.push_back(document.key);
    }
    listed_after_ = page.size() < AttachedIndex::kPageEntries ? "" : page.back().key;
    if (listed_after_.empty()) queued_ms_ = std::max(queued_ms_, listing_ms_);
}

Task<> EmbeddingJob::queue_refused() {
    if (files_.size() >= kQueuedEmbeddingsMax) co_return;
    const std::optional<std::string> after = review_.next_page();
    if (!after) co_return;
    const std::vector<IndexedEntry> page = co_await index_.find(Json::parse(kRefusedPassagesQuery), *after);
    for (const IndexedEntry& document : page) {
        if (!files_.contains(document.key)) files_.add(document.key);
    }
    review_.end_page(page.size() < AttachedIndex::kPageEntries ? "" : page.back().key);
}

Task<> EmbeddingJob::keep_batching() {
    const Deadline never(shared_.router);
    while (true) {
        while (files_.waiting() >= kWaitingEmbeddingsMin) co_await files_.wait_for_attempt(never);
        while (new_files_.empty() || !may_write_() || !problem().empty()) co_await round_ended_.wait(never);
        size_t taken = 1;
        try {
            if (new_files_.size() > 1) co_await embed_together(&taken);
        } catch (const std::exception&) {
            // Each file then embeds its own passages, and reports its own failure.
        }
        for (; taken > 0; --taken, new_files_.pop_front()) files_.add(new_files_.front());
    }
}

// Embeds in one request what the first `*taken` new files lack, unless they are long, and caches the vectors.
Task<> EmbeddingJob::embed_together(size_t* taken) {
    Embeddings& embeddings = *shared_.embeddings;
    const Semaphore::Permit turn = co_await embeddings.file_turns.acquire(1, Deadline(shared_.router));
    const size_t capacity = embeddings.batch_size();
    std::vector<PassageEmbedder::Input> batch;
    for (size_t next = 0; next < std::min(new_files_.size(), capacity); *taken = ++next) {
        Backlog backlog = co_await backlog_of(source_document_id(source_, new_files_[next]));
        if (backlog.missing.size() >= capacity) continue;
        if (batch.size() + backlog.missing.size() > capacity) break;
        for (PassageEmbedder::Input& input : backlog.missing) {
            if (std::ranges::count(batch, input.hash, &PassageEmbedder::Input::hash) == 0)
                batch.push_back(std::move(input));
        }
    }
    if (batch.empty()) co_return;
    PassageVectors vectors;
    PassageEmbedder embedder(embeddings, model_, &vectors);
    co_await embedder.embed_shared(batch);
    reuse_.remember(vectors);
}

Task<> EmbeddingJob::embed_file(std::string key) {
    const Deadline never(shared_.router);
    while (!may_write_() || !problem().empty()) co_await round_ended_.wait(never);
    Embeddings& embeddings = *shared_.embeddings;
    const Semaphore::Permit turn = co_await embeddings.file_turns.acquire(1, never);
    const int64_t covered_ms = synced_ms_;
    const std::string id = source_document_id(source_, key);
    const MemoryReservation memory(MemoryUse::kSearchWork, kIndexedBytesMax);  // The passages and their vectors.
    Backlog backlog = co_await backlog_of(id);

    PassageEmbedder embedder(embeddings, model_, &backlog.known);
    std::span<const PassageEmbedder::Input> rest = backlog.missing;
    std::string outage;
    try {
        const Deadline end(shared_.router, kEmbeddingTurnUs);
        while (!rest.empty() && !end.has_passed()) {
            const auto batch = rest.first(std::min(rest.size(), embeddings.batch_size()));
            co_await embedder.embed(batch);
            rest = rest.subspan(batch.size());
        }
        // The turn may not suffice for all, so each review starts at another one.
        const size_t refused = backlog.refused.size();
        for (size_t done = 0, first = shared_.router.now_us(); done < refused && !end.has_passed(); ++done)
            co_await embedder.embed_refused(backlog.refused[(first + done) % refused]);
    } catch (const Outage& error) {
        outage = error.what();
    }
    if (!backlog.missing.empty() &&
        std::ranges::any_of(backlog.known, has_refused_part, &PassageVectors::value_type::second))
        review_.note_refusal();
    reuse_.remember(backlog.known);  // The file may have been renamed in the meantime.
    const bool is_pending = co_await store(id, std::move(backlog.known));
    if (!is_pending) {
        behind_ms_.erase(key);
        co_return;
    }
    if (!outage.empty()) throw Outage(outage);
    if (!embedder.failure().empty()) throw std::runtime_error(embedder.failure());
    if (rest.empty()) behind_ms_[key] = covered_ms;  // What is pending now has changed since.
    files_.add(key);
}

Task<EmbeddingJob::Backlog> EmbeddingJob::backlog_of(std::string id) {
    Backlog backlog;
    const std::optional<StoredDocument> stored = co_await index_.get(std::move(id));
    if (!stored) co_return backlog;
    const MemoryReservation memory(MemoryUse::kSearchWork, Call::kCopiesOfHeldBytes * stored->source.size());
    const auto parse = [&] {
        return PassageDocument(stored->source, passages_per_file_max(model_), source_.sends_secrets);
    };
    const PassageDocument document = co_await shared_.pool.run(parse);
    backlog.known = document.stored();
    std::set<std::string> hashes;
    for (const PassageDocument::Passage& passage : document.missing(backlog.known)) hashes.insert(passage.hash);
    co_await reuse_.find(std::move(hashes), &backlog.known);
    for (const PassageDocument::Passage& passage : document.missing(backlog.known))
        backlog.missing.push_back({passage.hash, std::string(document.text_of(passage))});
    if (!backlog.missing.empty()) co_return backlog;
    std::set<std::string_view> listed;
    for (const PassageDocument::Passage& passage : document.passages()) {
        const auto found = backlog.known.find(passage.hash);
        if (found != backlog.known.end() && has_refused_part(found->second) && listed.insert(passage.hash).second)
            backlog.refused.push_back({passage.hash, std::string(document.text_of(passage))});
    }
    co_return backlog;
}

// Adds the vectors to the document as it is now, and returns whether it lacks others. A document that the shard refuses
// as too large gets fewer passages.
Task<bool> EmbeddingJob::store(std::string id, PassageVectors known) {
    const Mutex::Lock lock = co_await index_.writer.lock(Deadline(shared_.router));
    const std::optional<StoredDocument> stored = co_await index_.get(id);
    if (!stored) co_return false;
    const MemoryReservation memory(MemoryUse::kSearchWork, Call::kCopiesOfHeldBytes * stored->source.size());
    for (size_t passages_max = passages_per_file_max(model_);; passages_max /= 2) {
        bool is_pending = false;
        const auto render = [&] {
            const PassageDocument document(stored->source, passages_max, source_.sends_secrets);
            known.insert(document.stored().begin(), document.stored().end());
            is_pending = !document.missing(known).empty();
            return document.render(known);
        };
        std::string source = co_await shared_.pool.run(render);
        if (source == stored->source) co_return is_pending;
        const std::optional<Error> error = co_await index_.replace(id, stored->seq_no, std::move(source));
        needs_count_ = true;
        if (!error) co_return is_pending;
        if (error->status != 400 || passages_max == 0) throw Error(*error);
    }
}

}  // namespace sandstore::search

#include "search/shard/shard.h"

#include <algorithm>
#include <utility>

#include "runtime/text.h"
#include "search/shard/batch.h"
#include "search/shard/batch_indexer.h"
#include "search/shard/log_diverged.h"
#include "search/shard/write_decider.h"

namespace sandstore::search {
namespace {

// A search waits for the writer only if documents have been due for longer than this.
constexpr int64_t kRefreshGraceMs = 200;

}  // namespace

Shard::Shard(FileSystem& files, BlockCache& cache, std::string directory, const StoreOptions& options,
             IndexingMemory& memory)
    : files_(files),
      directory_(std::move(directory)),
      store_(files, cache, directory_, options, ShardStore::Unlisted::kKeep),
      indexing_memory_(memory) {
    if (const std::optional<std::string> committed = store_.user_data()) state_.decode(*committed);
    definition_ = state_.definition;
    publish_progress(state_.batches, 0);
}

Shard::Decision Shard::decide(std::span<const std::string_view> requests, const JobInputs& inputs) {
    const MutexLock lock(writer_mutex_);
    indexing_memory_.make_room();
    Decision decision;
    WriteDecider decider(store_, state_, indexing_memory_, inputs.random, inputs.wall_ms);
    for (const std::string_view bytes : requests) {
        if (decider.is_full()) break;
        std::optional<WriteRequest> write;
        ShardResponse::Status status = ShardResponse::Status::kNeedsDefinition;
        std::string body;
        try {
            const ShardRequest request = ShardRequest::decode(bytes);
            if (learn_definition(request) && newest_definition() != nullptr) write = WriteRequest::decode(request.body);
            if (write && state_.may_have_forgotten_reply(write->request_id)) {
                fail(503, "unavailable_shards_exception",
                     "the shard had too little memory to keep the results of writes as old as this one; the outcome "
                     "is unknown: the write may or may not be applied");
            }
        } catch (const Error& error) {
            write.reset();
            status = ShardResponse::Status::kFailed;
            body = error.encode();
        }
        if (write) {
            status = ShardResponse::Status::kOk;
            body = decider.decide(std::move(*write), newest_definition());
        }
        decision.responses.push_back(ShardResponse{status, body}.encode());
    }
    decision.refreshes = decider.refreshes();
    decision.batch = decider.finish();
    return decision;
}

void Shard::apply(std::string_view bytes, int64_t wall_ms) {
    const MutexLock lock(writer_mutex_);
    const WriteBatch batch = WriteBatch::decode(bytes);
    if (batch.number != state_.batches || batch.previous_id != state_.history) {
        throw LogDiverged(str_cat("batch ", batch.number, " of the log does not follow the ", state_.batches,
                                  " batches in ", directory_));
    }
    is_within_batch_ = true;
    if (!batch.definition.empty()) state_.definition = keep_newest(batch.definition);
    if (state_.definition == nullptr) corrupt("the first batch of ", directory_, " has no index definition");
    BatchIndexer(store_, indexing_memory_, indexing_account_).apply(batch, &state_);
    is_within_batch_ = false;

    if (!batch.operations.empty() && unrefreshed_since_ms_ == 0) {
        unrefreshed_since_ms_ = std::max<int64_t>(1, std::min(batch.wall_ms, wall_ms));
    }
    if (batch.refresh || is_refresh_wanted_) refresh();
    const ShardProgress before = progress();
    publish_progress(before.durable, before.unflushed_bytes + bytes.size());
    const auto deletes = static_cast<uint64_t>(
        std::ranges::count(batch.operations, WriteBatch::Operation::Kind::kDelete, &WriteBatch::Operation::kind));
    const MutexLock counters_lock(mutex_);
    counters_.index_total += batch.operations.size() - deletes;
    counters_.delete_total += deletes;
}

void Shard::flush() {
    const MutexLock lock(writer_mutex_);
    if (is_within_batch_) fail(503, kIoFailure, "the shard failed in the middle of a batch, and is being reopened");
    if (progress().durable == state_.batches) return;
    store_.commit(state_.encode());
    indexing_account_.update();
    publish_progress(state_.batches, 0);
    const MutexLock counters_lock(mutex_);
    ++counters_.flush_total;
}

void Shard::release_replaced_files(int64_t wall_ms, bool needs_space) {
    const MutexLock lock(writer_mutex_);
    if (unrefreshed_since_ms_ == 0 || is_within_batch_) return;
    const int64_t interval_ms = newest_definition()->settings().refresh_interval_ms;
    if (needs_space || (interval_ms >= 0 && wall_ms - unrefreshed_since_ms_ >= interval_ms)) refresh();
}

void Shard::forget_older(const RecentAges& ages, int64_t wall_ms, RecentSizes* left) {
    const MutexLock lock(writer_mutex_);
    const int64_t idle_ms = std::max<int64_t>(wall_ms - state_.wall_ms, 0);
    state_.summarize_before(state_.wall_ms + idle_ms - ages.tombstone_ms, state_.clock_ms + idle_ms - ages.reply_ms);
    left->tombstone_bytes += state_.tombstones.memory_bytes();
    left->reply_bytes += state_.replies.memory_bytes();
    indexing_account_.set_recent_bytes(state_.tombstones.memory_bytes() + state_.replies.memory_bytes());
}

void Shard::publish_progress(uint64_t durable, uint64_t unflushed_bytes) {
    indexing_account_.set_recent_bytes(state_.tombstones.memory_bytes() + state_.replies.memory_bytes());
    const MutexLock lock(mutex_);
    progress_ = {state_.batches, state_.history, durable, unflushed_bytes};
    counters_.next_seq_no = state_.next_seq_no;
}

ShardProgress Shard::progress() const {
    const MutexLock lock(mutex_);
    return progress_;
}

// Returns whether the shard's definition is now as new as the request's.
bool Shard::learn_definition(const ShardRequest& request) {
    if (!request.definition.empty()) keep_newest(request.definition);
    const IndexPointer newest = newest_definition();
    return request.definition_version <= (newest == nullptr ? 0 : newest->version);
}

// Returns the decoded definition, even if a newer one is known.
IndexPointer Shard::keep_newest(std::string_view encoded) {
    IndexDefinition decoded = IndexDefinition::decode(encoded);
    if (const IndexPointer known = newest_definition()) decoded.share_mapping_with(*known);
    auto definition = std::make_shared<const IndexDefinition>(std::move(decoded));
    const MutexLock lock(mutex_);
    if (definition_ == nullptr || definition_->version < definition->version) definition_ = definition;
    return definition;
}

IndexPointer Shard::newest_definition() const {
    const MutexLock lock(mutex_);
    return definition_;
}

// Timed refreshes happen when a search needs them, so a shard that nobody searches makes no small segments.
void Shard::refresh_if_due(int64_t wall_ms) {
    const int64_t since_ms = unrefreshed_since_ms_;
    if (since_ms == 0) return;
    const int64_t interval_ms = newest_definition()->settings().refresh_interval_ms;
    const int64_t age_ms = std::abs(wall_ms - since_ms);  // The clock may have been set back.
    if (interval_ms < 0 || age_ms < interval_ms) return;
    is_refresh_wanted_ = true;
    MutexLock lock(writer_mutex_, std::defer_lock);
    if (!lock.try_lock()) {
        if (age_ms < interval_ms + kRefreshGraceMs) return;
        lock.lock();
    }
    if (is_refresh_wanted_) refresh();
}

void Shard::refresh() {
    store_.refresh();
    indexing_account_.update();
    unrefreshed_since_ms_ = 0;
    is_refresh_wanted_ = false;
    const MutexLock lock(mutex_);
    ++counters_.refresh_total;
}

}  // namespace sandstore::search

// Gives the passages of a semantic index their vectors. It runs beside the rounds of the SourceJob and reads only the
// index, so a slow or failing embeddings server delays no words. The index remembers which documents are pending.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "runtime/async/job_runner.h"
#include "search/index/attached_source.h"
#include "services/search/indexer/refusal_review.h"
#include "services/search/indexer/vector_reuse.h"
#include "services/search/semantic/passage_embedder.h"
#include "services/search/sources/source_record.h"

namespace sandstore::search {

class EmbeddingJob {
 public:
    // `may_write` tells whether the job has its lease and the index accepts writes. The references must outlive this.
    EmbeddingJob(Shared& shared, AttachedIndex& index, EmbeddingModel model, std::function<bool()> may_write);

    // Call it after each round. The words of every change before `synced_ms` are searchable, and `has_changes` says
    // whether documents may have changed since the last call. Queues pending documents, and updates `*progress`.
    Task<> end_round(int64_t synced_ms, bool has_changes, EmbeddingProgress* progress);

 private:
    struct Backlog {
        PassageVectors known;
        std::vector<PassageEmbedder::Input> missing;
        std::vector<PassageEmbedder::Input> refused;  // In whole or in part. Empty while any is missing.
    };

    std::string problem() const;
    Task<> count(EmbeddingProgress* progress);
    int64_t oldest_behind_ms(int64_t latest_ms) const;  // The earliest of `latest_ms` and `behind_ms_`.
    void forget_future_times();
    Task<> queue_pending();
    Task<> queue_refused();
    size_t waiting() const { return new_files_.size() + files_.waiting(); }
    Task<> keep_batching();
    Task<> embed_together(size_t* taken);
    Task<> embed_file(std::string key);
    Task<Backlog> backlog_of(std::string id);
    Task<bool> store(std::string id, PassageVectors known);

    Shared& shared_;
    AttachedIndex& index_;
    const AttachedSource source_;
    const EmbeddingModel model_;
    const std::function<bool()> may_write_;
    VectorReuse reuse_;
    RefusalReview review_;

    bool needs_count_ = true;
    int64_t synced_ms_ = 0;
    std::string listed_after_;                  // The key that the listing of pending documents has reached,
    int64_t listing_ms_ = 0;                    // and `synced_ms_` when it began.
    int64_t queued_ms_ = 0;                     // Every change before this time has its vectors, or is in `behind_ms_`.
    std::map<std::string, int64_t> behind_ms_;  // By key: the changes before this time have their vectors.
    ConditionVariable round_ended_;
    std::deque<std::string> new_files_;  // Keys. Short files share a batch on their way to `files_`.
    ItemQueue files_;
    std::optional<Task<>> batcher_;
};

}  // namespace sandstore::search

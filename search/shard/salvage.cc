#include "search/shard/salvage.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "search/shard/batch_indexer.h"
#include "search/store/surviving_documents.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kContinuedRank = UINT64_MAX;
// More writes than fit in a batch. Skipping the lost sequence numbers keeps `if_seq_no` from matching a later write.
constexpr int64_t kSeqNosPerLostBatch = int64_t{1} << 17;
constexpr uint64_t kCountedBatchesMax = uint64_t{1} << 32;  // A larger difference spans a forced recovery.

struct SalvageSource {
    int64_t seq_no() const { return documents.at_end() ? INT64_MAX : documents.document().seq_no; }
    // Whether it cannot tell if `wanted`, which is not after its current document, was live.
    bool is_blind_at(int64_t wanted) const {
        return seq_no() > wanted && (documents.follows_gap() || wanted >= state.next_seq_no);
    }

    SurvivingDocuments documents;
    ShardState state;
    // kContinuedRank if the log continues its commit. Otherwise it is higher for a newer commit, and 0 without one.
    uint64_t rank = 0;
};

struct SalvageCounts {
    uint64_t reliable = 0;  // From the sources of the highest rank.
    uint64_t doubtful = 0;  // From others, which cannot know whether they were deleted or replaced later.
    bool has_gap = false;   // In all sources of the highest rank.
};

std::string salvage_time_text(int64_t wall_ms) {
    const time_t seconds = wall_ms / 1000;
    tm parts{};
    std::array<char, 32> text{};
    if (gmtime_r(&seconds, &parts) == nullptr) return str_cat(wall_ms, " ms");
    return {text.data(), strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%SZ", &parts)};
}

class Salvage {
 public:
    Salvage(const SalvageRequest& request, const JobInputs& inputs) : request_(request), inputs_(inputs) {}

    // Returns whether these are the intact files of a commit that the log continues.
    bool add(std::vector<SurvivingDocuments> cursors, bool has_diverged) {
        bool is_usable = false;
        for (SurvivingDocuments& documents : cursors) {
            SalvageSource& source = sources_.emplace_back();
            source.documents = std::move(documents);
            if (!source.documents.user_data()) continue;
            source.state.decode(*source.documents.user_data());
            const bool is_continued = source.state.batches >= request_.dropped && !has_diverged;
            source.rank = is_continued ? kContinuedRank : source.state.batches;
            is_usable = is_continued && source.documents.is_intact();
        }
        return is_usable;
    }

    // Returns whether all documents survive.
    bool plan() {
        if (sources_.empty()) corrupt("no data replica survives: none that is reachable has segment files");
        base_ = &*std::ranges::max_element(sources_, {}, [](const SalvageSource& source) {
            return std::pair(source.rank, UINT64_MAX - source.state.batches);
        });
        if (base_->rank == 0) return false;
        const SalvageCounts counts = visit(false, [](const StoredDocument&) {});
        has_unreadable_ = counts.has_gap && base_->documents.live_count() != counts.reliable;
        return is_complete();
    }

    // Returns what is lost.
    std::string write(ShardStore& store, BatchIndexer& writer) {
        ShardState state;
        if (base_->rank != 0) state.decode(*base_->documents.user_data());
        if (!is_complete()) use_newest_definition(&state);
        const auto put = [&](const StoredDocument& document) {
            writer.put(*state.definition->mapping(), document, is_complete());
            state.next_seq_no = std::max(state.next_seq_no, document.seq_no + 1);
        };
        const SalvageCounts counts = visit(!is_complete(), put);
        std::string loss;
        if (!is_complete()) {
            loss = describe_damage(counts);
            apply_tail(writer, &state, &loss);
            str_append(&loss, store.stats().documents, " documents remain");
        }
        store.commit(state.encode());
        return loss;
    }

 private:
    bool is_complete() const { return base_->rank == kContinuedRank && !has_unreadable_; }

    // Passes on the documents in the order of their sequence numbers, each once. Those after the base's commit are left
    // to the log, unless it has lost them.
    SalvageCounts visit(bool takes_doubtful, const std::function<void(const StoredDocument&)>& take) {
        std::vector<SalvageSource*> used;
        for (SalvageSource& source : sources_) {
            if (!takes_doubtful && source.rank != base_->rank) continue;
            source.documents.rewind();
            used.push_back(&source);
        }
        const int64_t end = base_->rank == kContinuedRank || !takes_doubtful ? base_->state.next_seq_no : INT64_MAX;
        SalvageCounts counts;
        for (int64_t expected = 0;;) {
            if (inputs_.is_expired && inputs_.is_expired()) fail(503, kIoFailure, "the node is stopping");
            const int64_t next = std::min(end, (*std::ranges::min_element(used, {}, &SalvageSource::seq_no))->seq_no());
            const auto has_gap = [&](const SalvageSource* source) {
                return source->rank != base_->rank || source->documents.follows_gap();
            };
            counts.has_gap = counts.has_gap || (next > expected && std::ranges::all_of(used, has_gap));
            if (next == end) return counts;
            if (const SalvageSource* best = best_source_of(next, used)) {
                take(best->documents.document());
                ++(best->rank == base_->rank && best->rank != 0 ? counts.reliable : counts.doubtful);
            }
            for (SalvageSource* source : used) {
                if (source->seq_no() == next) source->documents.advance();
            }
            expected = next + 1;
        }
    }

    // Null if the document is not live, or if a source of a higher rank knows that.
    static const SalvageSource* best_source_of(int64_t seq_no, const std::vector<SalvageSource*>& sources) {
        const SalvageSource* best = nullptr;
        for (const SalvageSource* source : sources) {
            if (source->seq_no() != seq_no || !source->documents.is_live()) continue;
            if (best == nullptr || source->rank > best->rank) best = source;
        }
        const auto knows_better = [&](const SalvageSource* source) {
            return source->rank > best->rank && !source->is_blind_at(seq_no);
        };
        return best == nullptr || std::ranges::any_of(sources, knows_better) ? nullptr : best;
    }

    // A lost batch may have added fields that the later ones use.
    void use_newest_definition(ShardState* state) const {
        const auto consider = [state](std::string_view encoded) {
            if (encoded.empty()) return;
            auto definition = std::make_shared<const IndexDefinition>(IndexDefinition::decode(encoded));
            if (state->definition == nullptr || state->definition->version < definition->version) {
                state->definition = std::move(definition);
            }
        };
        consider(request_.definition);
        for (const std::string_view batch : request_.tail) consider(WriteBatch::decode(batch).definition);
        if (state->definition == nullptr) corrupt("neither the catalog nor a replica has the index's definition");
    }

    std::string describe_damage(const SalvageCounts& counts) const {
        std::string text;
        if (base_->rank == 0) text = "no list of segments survives, so segments may be missing; ";
        if (has_unreadable_) {
            const std::optional<uint64_t> live = base_->documents.live_count();
            const uint64_t lost = live.value_or(0) - std::min(live.value_or(0), counts.reliable);
            str_append(&text, lost > 0 ? str_cat(lost) : "some", " documents are damaged on every replica; ");
        }
        if (counts.doubtful > 0) {
            str_append(&text, counts.doubtful,
                       " documents are from older files, and may be outdated or deleted ones; ");
        }
        return text;
    }

    void apply_tail(BatchIndexer& writer, ShardState* state, std::string* loss) const {
        const uint64_t missing = request_.dropped - std::min(request_.dropped, state->batches);
        const bool is_counted = missing < kCountedBatchesMax;
        if (missing > 0 && base_->rank != 0) {
            const std::string since = salvage_time_text(state->wall_ms);
            if (request_.tail.empty()) {
                str_append(loss, "all writes after ", since, " are lost",
                           is_counted ? str_cat(" (", missing, " batches)") : "", "; ");
            } else {
                const WriteBatch first = WriteBatch::decode(request_.tail.front());
                str_append(loss, is_counted ? str_cat(first.first_seq_no - base_->state.next_seq_no) : "the",
                           " writes between ", since, " and ", salvage_time_text(first.wall_ms), " are lost; ");
            }
        }
        if (request_.has_diverged) *loss += "the files were of another history than the log; ";
        int64_t next_seq_no =
            state->next_seq_no + kSeqNosPerLostBatch * static_cast<int64_t>(std::min(missing, kCountedBatchesMax));
        uint64_t newest = request_.batches;
        for (const SalvageSource& source : sources_) {
            next_seq_no = std::max(next_seq_no, source.state.next_seq_no);
            newest = std::max(newest, source.state.batches);
        }
        for (const std::string_view bytes : request_.tail) {
            const WriteBatch batch = WriteBatch::decode(bytes);
            if (base_->rank != kContinuedRank || batch.number >= state->batches) writer.apply(batch, state, true);
        }
        state->next_seq_no = std::max(state->next_seq_no, next_seq_no);
        state->batches = ((newest >> ShardState::kRecoveryShift) + 1) << ShardState::kRecoveryShift;
        state->history = inputs_.random;
    }

    const SalvageRequest& request_;
    const JobInputs& inputs_;
    std::deque<SalvageSource> sources_;
    const SalvageSource* base_ = nullptr;  // The oldest of the highest rank.
    bool has_unreadable_ = false;
};

}  // namespace

SalvageResult salvage(FileSystem& files, BlockCache& cache, IndexingMemory& memory, const StoreOptions& options,
                      const ReplicaFiles& replica, const SalvageRequest& request, const JobInputs& inputs) {
    Salvage work(request, inputs);
    if (work.add(SurvivingDocuments::open(files, cache, replica.path(), options), request.has_diverged)) return {};
    for (uint32_t peer = 1; peer <= ReplicaFiles::kPeersMax; ++peer) {
        work.add(SurvivingDocuments::open(files, cache, replica.peer_path(peer), options), false);
    }
    if (!work.plan() && !request.is_forced) corrupt("some documents are intact on no reachable replica");
    ShardStore store(files, cache, replica.copy_path(), options);
    IndexingMemory::Account account(memory, store);
    BatchIndexer writer(store, memory, account);
    return {true, work.write(store, writer)};
}

}  // namespace sandstore::search

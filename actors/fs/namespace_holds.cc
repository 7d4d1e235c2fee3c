// Holds: what keeps chunks from disappearing while somebody still reads them, though no file uses them any more.
#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/state/state_hasher.h"
#include "runtime/check.h"
#include "runtime/hex.h"

namespace sandstore {

Outcome Namespace::hold_chunks(const pb::HoldChunks& request, const Occasion& when, pb::MutationResult* result) {
    uint64_t id = request.hold_id();
    if (id == 0) {
        if (holds_.size() >= kHoldsMax) return {pb::STATUS_EBUSY, "too many holds (limit 64); release one first"};
        id = when.index;
        const bool added = holds_.insert(id, 0);
        SANDSTORE_CHECK(added, "a second hold at entry ", id);
    }
    uint64_t* ends_us = holds_.edit(id);
    if (ends_us == nullptr) return {pb::STATUS_ENOENT, "the hold has expired or was released"};
    *ends_us = when.clock_us + request.lifetime_us();
    result->set_hold_id(id);
    if (!request.has_needed_up_to()) return {};
    // A hold answers for what was released until the next one began. Chunks that it does not need pass to the previous
    // hold, under its own index, so that hold looks at this index again each time.
    const auto next = holds_.upper_bound(id);
    const uint64_t last = next.valid() ? next.key() : when.index - 1;
    const uint64_t first = std::max(request.from_index(), id + 1);
    const uint64_t reached =
        first > last ? first : chunks_.backdate_unused(first, last + 1, key_of(request.needed_up_to()), id);
    result->set_next_from_index(next.valid() ? std::min(reached, last) : reached);
    result->set_more_to_free(reached <= last);
    return {};
}

// The latest report counts even if its time is earlier, so that a clock that once ran ahead cannot silence the alert.
Outcome Namespace::note_good_backup(uint64_t age_us, const Occasion& when) {
    attributes_.set(kRootInode, AttributeTable::kLastBackup, big_endian(when.time_us - std::min(when.time_us, age_us)));
    return {};
}

uint64_t Namespace::last_backup_us() const {
    const std::string* time = attributes_.find(kRootInode, AttributeTable::kLastBackup);
    // A withdrawn backup reads as the first second, so that its metric, and with it the alert, outlasts a restart.
    constexpr uint64_t kWithdrawnUs = 1'000'000;
    return time != nullptr && time->size() == sizeof(uint64_t) ? std::max(from_big_endian(*time), kWithdrawnUs) : 0;
}

Outcome Namespace::release_hold(const pb::ReleaseHold& request) {
    if (!holds_.erase(request.hold_id())) return {pb::STATUS_ENOENT, "the hold has expired or was released"};
    return {};
}

void Namespace::expire_holds(uint64_t clock_us) {
    uint64_t ended[kHoldsMax];
    size_t count = 0;
    for (auto at = holds_.begin(); at.valid(); at.next()) {
        if (at.value() <= clock_us) ended[count++] = at.key();
    }
    for (size_t i = 0; i < count; ++i) holds_.erase(ended[i]);
}

void Namespace::drop_retained_data() {
    holds_ = {};
    while (!leases_.empty()) end_lease(leases_.begin().key());
    reclaim(SIZE_MAX);
    chunks_.drop_unused_at_level_0(UINT64_MAX, SIZE_MAX);
    chunks_.forget_collected(UINT64_MAX, SIZE_MAX);
    chunks_.restore_commit_floor(0);
}

// Without holds, leases and jobs it is what it was before there were any, so that all versions agree.
uint64_t Namespace::combine(uint64_t inodes_hash, uint64_t chunks_hash, uint64_t extents_hash,
                            uint64_t posix_hash) const {
    StateHasher hasher(StateHasher::Kind::kState);
    hasher.add(inodes_.next_id()).add(next_content_).add(chunks_.next_list());
    hasher.add(inodes_hash).add(chunks_hash).add(extents_hash);
    if (chunks_.commit_floor_us() != 0) hasher.add(chunks_.commit_floor_us());
    for (auto at = holds_.begin(); at.valid(); at.next()) {
        hasher.add(StateHasher(StateHasher::Kind::kHold).add(at.key()).add(at.value()).value());
    }
    if (const uint64_t leases = leases_hash(); leases != 0) hasher.add(leases);
    if (!jobs_.empty()) hasher.add(jobs_.hash());
    if (posix_hash != 0 || locks_.next_number() != 1) hasher.add(posix_hash).add(locks_.next_number());
    return hasher.value();
}

Outcome Namespace::start_job(const pb::StartJob& request, const Occasion& when, pb::MutationResult* result) {
    const Outcome outcome = jobs_.start(request.kind(), when.index, when.clock_us);
    if (outcome.ok()) result->set_job_id(when.index);
    return outcome;
}

void Namespace::check_holds() const {
    SANDSTORE_CHECK(holds_.size() <= kHoldsMax, "holds=", holds_.size());
    for (auto at = chunks_.unused().begin(); at.valid(); at.next()) {
        const ChunkTable::Chunk* chunk = chunks_.find(at.key().key);
        SANDSTORE_CHECK(chunk != nullptr && chunk->references == 0 && chunk->unused_since == at.key().since, "chunk ",
                        at.key().key.term, "-", at.key().key.number);
    }
}

}  // namespace sandstore

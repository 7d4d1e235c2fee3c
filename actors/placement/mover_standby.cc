// Mover: copies chunks to the standby (runtime/standby.h).
//
// Writers never place a chunk there. A round has the standby fetch what it lacks, and gives it a place only afterwards.
// So the chunk table alone tells how many chunks have not been copied, and between rounds the Mover watches that
// number.
#include <algorithm>

#include "actors/chunk/chunk_service.h"
#include "actors/placement/mover.h"
#include "runtime/message_of.h"
#include "runtime/standby.h"

namespace sandstore {

static_assert(2 * Mover::kStandbyBatchUs < ChunkService::kFetchedKeptUs);

void Mover::plan_standby_poll(Context& context) {
    const bool is_needed = started_ && leads_ && !standby_with_copies(configuration_.configuration()).empty();
    if (!is_needed || standby_timer_ != 0 || standby_request_ != 0) return;
    standby_timer_ = context.arm_timer(kStandbyPollUs, kStandbyTimer);
}

void Mover::poll_standby_backlog(Context& context) {
    standby_timer_ = 0;
    const std::string standby = standby_with_copies(configuration_.configuration());
    if (!leads_ || round_ || !up_.contains(standby) || context.now_us() < rests_until_us_) {
        return plan_standby_poll(context);
    }
    standby_request_ = context.ask(pb::ACTOR_STATE_MACHINE, message_of(standby_backlog_query(standby)), kRaftTimeoutUs);
}

void Mover::on_standby_backlog(const pb::QueryResult& result, Context& context) {
    standby_request_ = 0;
    plan_standby_poll(context);
    // A chunk without any replica cannot be copied, and must not cause one walk after the other.
    if (!leads_ || round_ || result.absent_chunks() <= report_.none()) return;
    settled_inputs_ = 0;
    // After a failure, the next round comes at the usual interval.
    if (report_.standby_problem().empty()) plan_round(0, context);
}

// Health waits for the first count after a change among the nodes, and copying may take hours. So that round only
// counts, and the next one follows at once.
bool Mover::takes_standby_copy(const Chunk& chunk) {
    Round& round = *round_;
    if (!needs_standby_copy(chunk.copies, round.nodes) || chunk.refused.contains(round.nodes.standby)) return false;
    if (!has_counted_) ++round.changed;
    return has_counted_ && !round.skips_standby;
}

// The standby's Repairer deletes an old chunk that stays without a place for long. So a page that takes long is copied
// in batches, which also lets the status show the progress.
void Mover::on_standby_copy_made(const Chunk& chunk, Context& context) {
    Round& round = *round_;
    const bool has_place = std::ranges::count(chunk.copies.places, round.nodes.standby) > 0;
    if (round.telling || has_place || context.now_us() - round.copies_began_us < kStandbyBatchUs) return;
    if (!copies_.take_waiting(round.nodes.standby).empty()) round.steps = 0;
}

// Each further copy to a standby that is full or silent would fail too, and delay the rest of the round.
void Mover::on_standby_copy_failed(const pb::Status& status) {
    round_->report.set_standby_problem(status.message().empty() ? pb::StatusCode_Name(status.code())
                                                                : status.message());
    if (status.code() != pb::STATUS_ENOSPC && status.code() != pb::STATUS_DEADLINE_EXCEEDED) return;
    round_->skips_standby = true;
    for (const CopyQueue::Copy& copy : copies_.take_waiting(round_->nodes.standby)) round_->moving.erase(copy.key);
}

}  // namespace sandstore

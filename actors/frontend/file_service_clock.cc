// FileService: the cluster clock, by which every lifetime in a group's state is measured, and the housekeeping commands
// that end those lifetimes.
//
// Invariant: between two entries of a log, the clock advances by no more than the real time between them. Each term
// therefore starts from the replicated state: its clock, plus the time since this replica applied the newest command.
// What this node counted earlier is discarded. Another leader may have started lifetimes from a lower value since, for
// example because it had restarted and could not know for how long the group had been idle.
#include <algorithm>
#include <utility>

#include "actors/frontend/file_service.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

// A command ends only a few lifetimes, so at the usual pace a large cluster's trash would fall ever further behind.
constexpr uint64_t kHousekeepingBacklogUs = 60'000'000;
constexpr uint64_t kHurriedHousekeepingEveryUs = 20'000;
constexpr uint64_t kHousekeepingHurryUs = 10'000'000;  // Work that stops advancing returns to the usual pace.
constexpr uint64_t kImpairedLeaseHoldUs = 30'000'000;

}  // namespace

// Valid only on a leader, unless is_clock_unknown(). Steps of the wall clock do not move it.
uint64_t FileService::cluster_clock_us(const Context& context) const {
    return cluster_clock_us_ == 0 ? 0 : cluster_clock_us_ + (context.now_us() - clock_heard_at_us_);
}

// Commands must not be stamped with less than the state's clock.
void FileService::note_clock(uint64_t clock_us, const Context& context) {
    if (clock_us <= cluster_clock_us(context)) return;
    cluster_clock_us_ = clock_us;
    clock_heard_at_us_ = context.now_us();
}

bool FileService::is_clock_unknown() const {
    return caught_up_term_ != role_.term() && !planted("wall-clock-becomes-the-cluster-s");
}

// The read index makes the state machine answer only after it has applied all entries of earlier terms.
void FileService::ask_for_clock(Context& context) {
    if (clock_asked_term_) return;
    clock_asked_term_ = role_.term();
    Pending pending;
    pending.origin.kind = Kind::kClock;
    pending.query.set_clock_only(true);
    pb::ReadIndex read;
    read.set_leader_only(true);
    ask(pb::ACTOR_RAFT, message_of(read), std::move(pending), context);
}

void FileService::on_clock(const pb::QueryResult& result, Context& context) {
    if (result.status().code() != pb::STATUS_OK) return on_clock_failed(result.status(), context);
    caught_up_term_ = std::exchange(clock_asked_term_, std::nullopt);
    renewals_ = {};
    if (!planted("clock-kept-from-earlier-term")) cluster_clock_us_ = 0;
    // A new group's clock starts at the wall clock of its first leader.
    note_clock(result.clock_us() == 0 ? context.wall_us() : result.clock_us() + result.clock_age_us(), context);
    plan_housekeeping(context);
    resume_waiting(context);
}

void FileService::on_clock_failed(const pb::Status& status, Context& context) {
    clock_asked_term_.reset();
    refuse_waiting(status, context);
    plan_housekeeping(context);
}

// A chunk allocation starts a lifetime without a log entry. It therefore also waits until a command of this term is
// committed: the next leader then continues from this leader's clock.
void FileService::wait_for_clock(Message request, Context& context) {
    waiting_.push_back(std::move(request));
    advance_clock(context);
}

void FileService::resume_waiting(Context& context) {
    RingQueue<Message> waiting = std::move(waiting_);
    while (!waiting.empty()) receive(waiting.take_front(), context);
}

void FileService::refuse_waiting(const pb::Status& status, Context& context) {
    RingQueue<Message> waiting = std::move(waiting_);
    while (!waiting.empty()) refuse(origin_of(waiting.take_front(), context), status, context);
}

// --- Housekeeping ----------------------------------------------------------------------------------------------------

void FileService::on_unfinished_work(const pb::UnfinishedWork& work, Context& context) {
    note_clock(work.clock_us(), context);
    own_copies_ = work.own_copies();
    // 1 stands for work without a time, such as removed trees.
    if (work.due_us() != work_due_us_ && work.due_us() > 1) {
        const bool is_behind = work.due_us() + kHousekeepingBacklogUs < work.clock_us();
        hurry_until_us_ = is_behind ? context.now_us() + kHousekeepingHurryUs : 0;
    }
    work_due_us_ = work.due_us();
    plan_housekeeping(context);
}

void FileService::plan_housekeeping(Context& context) {
    context.cancel_timer(housekeeping_);
    housekeeping_ = 0;
    if (!is_leader() || work_due_us_ == 0 || housekeeping_proposed_) return;
    const uint64_t left_us = is_clock_unknown() ? 0 : work_due_us_ - std::min(work_due_us_, cluster_clock_us(context));
    const uint64_t pause_us = context.now_us() < hurry_until_us_ ? kHurriedHousekeepingEveryUs : kHousekeepingEveryUs;
    housekeeping_ = context.arm_timer(std::max(left_us, pause_us), 0);
}

void FileService::on_timer_fired(Context& context) {
    housekeeping_ = 0;
    if (!is_leader() || !started_) return;
    holds_leases(context) ? plan_housekeeping(context) : advance_clock(context);
}

// Keepalives may not reach an impaired leader. It is handing over, and the election will renew all leases.
bool FileService::holds_leases(const Context& context) const {
    return renewals_.has_clients() && !is_clock_unknown() && impaired_since_us_ &&
           context.now_us() < *impaired_since_us_ + kImpairedLeaseHoldUs;
}

// Reads the clock if this term has none yet, and otherwise writes its current value to the log.
void FileService::advance_clock(Context& context) {
    if (is_clock_unknown()) return ask_for_clock(context);
    if (std::exchange(housekeeping_proposed_, true)) return;
    pb::Command housekeeping;
    if (renewals_.size() == 0) {
        housekeeping.set_housekeeping(true);
    } else {
        *housekeeping.mutable_mutation()->mutable_change_keyspace()->mutable_renewals() = renewals_.propose();
    }
    pb::Propose propose;
    propose.set_on_full_disk(true);
    Pending pending;
    pending.origin.kind = Kind::kHousekeeping;
    ask(pb::ACTOR_RAFT, message_of(propose, Payload(command(std::move(housekeeping), context))), std::move(pending),
        context);
}

// After a failure the next timer, or the next leader, tries again.
void FileService::on_housekeeping_ended(const pb::Status& status, Context& context) {
    housekeeping_proposed_ = false;
    plan_housekeeping(context);
    if (status.code() != pb::STATUS_OK) return refuse_waiting(status, context);
    renewals_.note_applied();
    resume_waiting(context);
}

void FileService::answer_lease_query(const pb::Query& query, pb::QueryResult* result, Context& context) {
    if (!result->keyspace().indexed() || query.stale() || !is_leader() || is_clock_unknown()) return;
    renewals_.answer(query.read_keyspace(), cluster_clock_us(context), result->mutable_keyspace());
    result->clear_clock_age_us();
    if (renewals_.size() >= keyspace::LeaseRenewals::kBatch) advance_clock(context);
}

}  // namespace sandstore

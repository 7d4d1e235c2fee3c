// FileService: the responses that wait for recalls of read leases, and the watches that have no news for their mounts.
#include <algorithm>
#include <utility>

#include "actors/frontend/file_service.h"
#include "runtime/features/mounts.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr uint64_t kLeaseTickUs = 20'000;
// A watch without news is answered after this long, so that its mount does not fall behind the change log.
constexpr uint64_t kWatchSkippedUs = 1'000'000;

}  // namespace

// A former leader goes on recalling its leases: it may still answer queries that it has confirmed.
void FileService::on_applied_changes(const pb::AppliedChanges& applied, Context& context) {
    has_mounts_ = has_new_changes_ = true;
    // An earlier leader has confirmed its leadership for each lease, and the lease counts from before that.
    const uint64_t elected_us = std::exchange(elected_us_, 0);
    if (elected_us != 0 && context.now_us() < elected_us + ReadLeases::kLeaseUs &&
        feature_level_ >= feature::kReadLeases) {
        leases_.await_earlier_leases(elected_us + ReadLeases::kLeaseUs);
        Pending pending;
        pending.origin.kind = Kind::kMountList;
        pending.term = role_.term();
        pending.query.mutable_list_mounts()->set_only_ids(true);
        pb::ReadIndex read;
        read.set_leader_only(true);
        ask(pb::ACTOR_RAFT, message_of(read), std::move(pending), context);
    }
    leases_.apply(applied, context.now_us());
    tend_leases(false, context);
}

void FileService::take_lease_request(Pending* pending, Context& context) {
    pb::Query& query = pending->query;
    const pb::WatchChanges& watch = query.has_watch_changes() ? query.watch_changes() : query.with_changes();
    // The gate has checked Query.session_id. Another user must not acknowledge a recall.
    const bool is_own = !query.has_caller() || query.caller().unchecked() || query.session_id() == watch.session_id();
    if (!is_leader() || !has_files() || feature_level_ < feature::kReadLeases || !is_own || query.any_node()) return;
    pending->session = watch.session_id();
    pending->term = role_.term();
    if (pending->session == 0) return;
    pending->has_news =
        !leases_.take_request(pending->session, query.read_lease(), watch.after_index(), context.now_us());
    query.mutable_read_lease()->clear_cached();
    tend_leases(false, context);
}

// Adds the grant to the result. Returns true if the query is a watch that goes on waiting instead.
bool FileService::skips_watch(pb::QueryResult* result, Pending& pending, Context& context) {
    const uint64_t now_us = context.now_us();
    if (!is_leader() || pending.term != role_.term() || leases_.grant(pending.session, pending.query, result, now_us))
        return false;
    if (pending.skipped_us == 0) pending.skipped_us = now_us;
    if (now_us >= pending.skipped_us + kWatchSkippedUs || pending.origin.asker.deadline_us < now_us + 5 * kLeaseTickUs)
        return false;
    pending.query.mutable_watch_changes()->set_after_index(result->changes().index());
    idle_watches_.push_back(std::move(pending));
    if (lease_timer_ == 0) lease_timer_ = context.arm_timer(kLeaseTickUs, 0);
    return true;
}

void FileService::answer_mutation(const Pending& pending, uint64_t index, Message reply, Context& context) {
    const pb::StatusCode code = reply->mutation_result().status().code();
    const bool changes_access =
        pending.operation == pb::Mutation::kChangeIdentities || pending.operation == pb::Mutation::kEvictMount;
    if (code == pb::STATUS_OK && changes_access) leases_.recall_all(context.now_us());
    if (code == pb::STATUS_OK && pending.leaves) leases_.remove_holder(pending.session);
    leases_.grant(pending.session, index, reply->mutable_mutation_result(), context.now_us());
    answer_after(leases_.blocking(pending.scope, index, 0), pending.origin, code, std::move(reply), context);
    if (changes_access || pending.leaves) tend_leases(false, context);
}

void FileService::answer_after(ReadLeases::RecallIds recalls, const Origin& origin, pb::StatusCode code, Message reply,
                               Context& context) {
    if (recalls.empty()) return answer(origin, code, std::move(reply), context);
    held_.push_back({origin, code, std::move(reply), std::move(recalls)});
    if (lease_timer_ == 0) lease_timer_ = context.arm_timer(kLeaseTickUs, 0);
}

// Sends the responses whose recalls have ended, and repeats the watches that may have news. `is_due`: on the timer.
void FileService::tend_leases(bool is_due, Context& context) {
    const uint64_t now_us = context.now_us();
    leases_.expire(now_us);
    for (HeldReply& held : std::exchange(held_, {})) {
        if (leases_.has_any(held.recalls)) {
            held_.push_back(std::move(held));
        } else {
            answer(held.origin, held.code, std::move(held.reply), context);
        }
    }
    if (!is_due && !leases_.has_recalls()) return;
    const bool asks_all = is_due && (std::exchange(has_new_changes_, false) || !is_leader());
    for (Pending& watch : std::exchange(idle_watches_, {})) {
        const uint64_t deadline_us = watch.origin.asker.deadline_us;
        if (deadline_us <= now_us) {
            refuse(watch.origin, pb::STATUS_DEADLINE_EXCEEDED, "nothing has changed", context);
        } else if (asks_all || leases_.is_awaited(watch.session) ||
                   now_us >= std::min(watch.skipped_us + kWatchSkippedUs, deadline_us - 4 * kLeaseTickUs)) {
            Message question = message_of(watch.query);
            ask(pb::ACTOR_STATE_MACHINE, std::move(question), std::move(watch), context);
        } else {
            idle_watches_.push_back(std::move(watch));
        }
    }
    if (is_due) lease_timer_ = held_.empty() && idle_watches_.empty() ? 0 : context.arm_timer(kLeaseTickUs, 0);
}

}  // namespace sandstore

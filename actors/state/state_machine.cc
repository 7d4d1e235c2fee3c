#include "actors/state/state_machine.h"

#include <algorithm>

#include "actors/raft/feature_level.h"
#include "actors/state/change_feed.h"
#include "actors/state/chunk_table.h"
#include "actors/state/outcome.h"
#include "messages/envelope.pb.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/planted.h"

namespace sandstore {

void StateMachine::receive(Message message, Context& context) {
    // Nobody outside this node has business here: clients and peers go through the file service.
    if (!message->from_node().empty()) return context.unexpected(message);
    dispatch(std::move(message), context);
    end_turn(context);
}

void StateMachine::dispatch(Message message, Context& context) {
    switch (message->body_case()) {
        case pb::Envelope::kStartStateMachine:
            return on_start_state_machine(message->start_state_machine(), context);
        case pb::Envelope::kApply:
        case pb::Envelope::kTakeSnapshot:
        case pb::Envelope::kRestoreSnapshot:
            return in_order(std::move(message), context);
        case pb::Envelope::kQuery:
        case pb::Envelope::kStateHashRequest:
        case pb::Envelope::kReadState:
        case pb::Envelope::kHandRows: {
            ReplyTo asker = reply_to(message);
            serve({std::move(message), std::move(asker)}, context);
            return;
        }
        case pb::Envelope::kDropSnapshot:
            return drop_frozen(context);
        case pb::Envelope::kSnapshotSection:
            return on_snapshot_section(message, context);
        case pb::Envelope::kRequestFailed:
            return on_request_failed(message, context);
        case pb::Envelope::kFlush:
            return on_flush(context);
        case pb::Envelope::kTimerFired:
            if (message->timer_fired().tag() == kLoadTimer) return on_load_timer(context);
            if (message->timer_fired().tag() == kRetryTimer) return on_retry_timer(context);
            if (message->timer_fired().tag() == kIdleTimer) return on_idle_timer(context);
            return on_timer_fired(context);
        case pb::Envelope::kPageJobDone:
            return on_page_reply(message, context);
        case pb::Envelope::kPagesInUse:
            return on_pages_in_use(message, context);
        case pb::Envelope::kConfigurationChanged:  // From GroupHost: the level of the whole cluster.
            may_page_ |= message->configuration_changed().configuration().feature_level() >= kPagedStateLevel;
            return;
        case pb::Envelope::kCacheShare:
            return on_cache_share(message->cache_share(), context);
        default:
            return context.unexpected(message);
    }
}

void StateMachine::on_start_state_machine(const pb::StartStateMachine& start, Context& context) {
    SANDSTORE_CHECK(!started_, "the state machine was started twice");
    started_ = true;
    settings_ = start;
    if (start.has_cache_bytes()) cache_bytes_ = start.cache_bytes();
    state_->configure(start);
    pb::StateMachineReady ready;
    ready.set_applied_index(state_->applied_index());
    context.send({pb::ACTOR_RAFT, context.self().instance}, message_of(ready));
}

void StateMachine::in_order(Message message, Context& context) {
    // Entries that wait for a damaged page would hold up the snapshot that repairs it.
    if (message->has_restore_snapshot() && pager_ != nullptr) {
        batch_.reset();
        apply_wait_ = {};
        while (!orders_.empty()) {
            context.reply(reply_to(orders_.take_front()),
                          request_failed(pb::STATUS_UNAVAILABLE, "superseded by a newer snapshot"));
        }
    }
    const bool busy = batch_ != nullptr || !orders_.empty();
    orders_.push_back(std::move(message));
    if (!busy) work_off_orders(context);
}

void StateMachine::work_off_orders(Context& context) {
    for (uint64_t work = 0; work < kWorkPerTurn;) {
        if (batch_ != nullptr) {
            if (waits_for_disk()) return;
            apply_some(&work, context);
            continue;
        }
        if (orders_.empty()) return;
        const Message order = std::move(orders_.front());
        orders_.pop_front();
        if (order->has_take_snapshot()) {
            on_take_snapshot(order, context);
        } else if (order->has_restore_snapshot()) {
            on_restore_snapshot(order, context);
        } else {
            begin_batch(order);
        }
    }
    if (batch_ != nullptr || !orders_.empty()) go_on_later(context);
}

void StateMachine::begin_batch(const Message& message) {
    const pb::Apply& apply = message->apply();
    SANDSTORE_CHECK(started_, "entries before the start");
    SANDSTORE_CHECK(restoring_ == nullptr, "entries while the snapshot at ", restoring_->meta.index(), " is restored");
    SANDSTORE_CHECK(apply.first_index() == state_->applied_index() + 1, "first_index=", apply.first_index(),
                    " applied=", state_->applied_index());
    batch_.reset(new Batch{RecordReader(message.payload), apply.record_count(), 0, apply.want_results(), {}, {}});
    batch_->may_refuse = apply.may_refuse();
}

// A cache miss leaves an entry half applied. The state then returns to a copy from the start of the turn, and repeats
// the steps that had succeeded: their pages are still in memory, and their results are the same.
void StateMachine::apply_some(uint64_t* work, Context& context) {
    std::unique_ptr<ReplicatedState> before = can_miss() ? state_->copy() : nullptr;
    const uint64_t dirty_before = before == nullptr ? 0 : pager_->cache().dirty_bytes;
    std::vector<std::optional<Record>> steps;
    bool is_at_end = false;
    const bool is_applied = attempt(&apply_wait_, true, [&] {
        while (*work < kWorkPerTurn && state_->problem().empty()) {
            const uint64_t work_before = state_->work();
            if (state_->is_unfinished()) {
                go_on_with_entry();
            } else {
                is_at_end = !batch_->next && !batch_->reader.next(&batch_->next.emplace());
                if (is_at_end) return;
                batch_->before_unfinished.reset();
                batch_->collected_before = batch_->collected.ids_size();
                apply_entry(*batch_->next, context);
                ++batch_->records;
            }
            if (before != nullptr) steps.push_back(std::move(batch_->next));
            batch_->next.reset();
            is_stuck_ = false;
            *work += state_->work() - work_before;
        }
    });
    // Replicas of two versions must not go two ways; the one that does not know stops.
    if (!state_->problem().empty()) {
        *work = kWorkPerTurn;
        return context.fail_stop(state_->problem());
    }
    if (!is_applied) {
        if (!planted("miss-leaves-an-effect") || !state_->is_unfinished()) {
            state_ = batch_->may_refuse ? before->copy() : std::exchange(before, nullptr);
            pager_->cache().dirty_bytes = dirty_before;
            for (const std::optional<Record>& step : steps) repeat(step);
        }
        prefetch_entries();
    }
    if (batch_->may_refuse && before != nullptr && state_->is_unfinished())
        keep_state_before_last_entry(*before, steps);
    note_growth(context);
    tell_changes(context);
    if (is_at_end) end_batch(context);
    if (!apply_wait_.miss.is_damaged || avoid_damage(context)) return;
    is_stuck_ = true;
    note_damage(pager_->database(), pager_->damage(), context);
    report(context);
    answer_held(context);
}

void StateMachine::apply_entry(const Record& record, Context& context) {
    if (record.type != RecordType::kCommand) {
        state_->skip(record.index);
        pb::RaftConfiguration configuration;
        if (record.type == RecordType::kConfiguration && configuration.ParseFromString(record.data.to_string())) {
            note_configuration(configuration);
        }
        return;
    }
    const Payload command = record.data.flat();
    const bool noting = state_->is_watched() || context.now_us() < feed_until_us_;
    changes_.note(noting, state_->applied_index());
    state_->note_changes(noting);
    std::string result = state_->apply(record.index, command.flat_view(), record.term);
    applied_at_us_ = context.now_us();
    if (noting) note_changes(record.index);
    if (batch_->want_results) {
        pb::ApplyResult* added = batch_->applied.add_results();
        added->set_index(record.index);
        result += state_->take_read_set();  // Concatenated messages are merged.
        added->set_result(std::move(result));
    }
    if (!state_->changed_key().empty()) load_.note(state_->changed_key());
    for (const ChunkKey& key : state_->collected()) fill_chunk_id(key, batch_->collected.add_ids());
}

void StateMachine::go_on_with_entry() {
    const bool noting = state_->is_watched() || applied_at_us_ < feed_until_us_;
    state_->note_changes(noting);
    state_->go_on();
    if (noting) note_changes(state_->applied_index());
}

void StateMachine::note_changes(uint64_t index) {
    std::vector<StateChange> changes = state_->take_changes();
    pb::AppliedChanges::Entry& entry = *applied_changes_.add_entries();
    entry.set_index(index);
    entry.set_session_id(state_->author());
    for (const StateChange& change : changes) {
        add_change(change, entry.mutable_changes());
        if (change.kind == StateChange::Kind::kRestricted) entry.add_restricted(change.inode);
        if (change.kind == StateChange::Kind::kMoved) entry.add_moved(change.inode);
    }
    changes_.add(index, state_->author(), std::move(changes));
}

// Also without changes: a new leader learns from it that there are mounts.
void StateMachine::tell_changes(Context& context) {
    if (applied_changes_.entries().empty() && !state_->is_watched()) return;
    pb::UnfinishedWork work;
    work.mutable_applied()->Swap(&applied_changes_);
    context.send({pb::ACTOR_FILES, context.self().instance}, message_of(std::move(work)));
}

void StateMachine::repeat(const std::optional<Record>& step) {
    state_->note_changes(false);
    if (!step) return state_->go_on();
    if (step->type != RecordType::kCommand) return state_->skip(step->index);
    const Payload command = step->data.flat();
    state_->apply(step->index, command.flat_view(), step->term);
}

void StateMachine::end_batch(Context& context) {
    const std::unique_ptr<Batch> batch = std::move(batch_);
    const RecordReader& reader = batch->reader;
    SANDSTORE_CHECK(!reader.damaged(), "in a committed entry after ", state_->applied_index(), ": ", reader.problem());
    SANDSTORE_CHECK(batch->records == batch->announced, "records=", batch->records, " announced=", batch->announced);
    batch->applied.set_last_index(state_->applied_index());
    fill_size(batch->applied.mutable_size());
    context.send({pb::ACTOR_RAFT, context.self().instance}, message_of(std::move(batch->applied)));
    if (!batch->collected.ids().empty()) {
        context.send({pb::ACTOR_REPAIRER, context.self().instance}, message_of(std::move(batch->collected)));
    }
    report(context);
    watch_load(context);
    answer_held(context);
}

void StateMachine::go_on_later(Context& context) {
    if (goes_on_) return;
    goes_on_ = true;
    context.send(context.self(), message_of(pb::Flush()));
}

void StateMachine::on_flush(Context& context) {
    goes_on_ = false;
    store_some(context);
    work_off_orders(context);
    if (report_wait_.attempt != 0) report(context);
    resume_requests(context);
    answer_held(context);
    let_go_some(context);
}

uint64_t StateMachine::serve(Held request, Context& context) {
    Message& message = request.request;
    std::optional<uint64_t> needed;
    uint64_t work = 0;
    const bool is_complete = attempt(&request.wait, may_load(), [&] {
        if (message->has_query()) {
            needed = index_needed(message->query());
        } else if (message->has_state_hash_request()) {
            needed = std::max(message->state_hash_request().minimum_index(), state_->applied_index());
        }
        if (needed && !ready_for(*needed)) return;
        work = answer(message, request.asker, context);
        needed.reset();
    });
    if (!is_complete) {
        wait_for_pages(std::move(request), context);
        return kWorkOfMiss;
    }
    if (needed) hold(*needed, std::move(request), context);
    return work;
}

// A question about the files finds what is there before an entry that takes long; the others wait for its end. Who
// watches rows waits for the next entry when there is nothing new.
uint64_t StateMachine::index_needed(const pb::Query& query) const {
    if (ready_for(query.minimum_index()) && !state_->has_news(query)) return state_->applied_index() + 1;
    const bool of_whole = query.has_export_state() || query.has_watch_changes() || query.has_with_changes();
    return of_whole ? std::max(query.minimum_index(), state_->applied_index()) : query.minimum_index();
}

void StateMachine::hold(uint64_t minimum_index, Held held, Context& context) {
    const Message& request = held.request;
    const ReplyTo& asker = held.asker;
    if (is_stuck_) return refuse_for_damage(held, context);
    if (!started_) return refuse(request, asker, pb::STATUS_UNAVAILABLE, "the node is still starting", context);
    // Readers of journals repeat their waits, which must not pile up while nothing changes.
    constexpr uint64_t kIdleAfterUs = 1'000'000;
    if (request->query().has_read_journal()) {
        if (asker.deadline_us != 0 && asker.deadline_us <= context.now_us())
            return refuse(request, asker, pb::STATUS_DEADLINE_EXCEEDED, "nothing has changed", context);
        if (context.now_us() > applied_at_us_ + kIdleAfterUs) drop_overdue(context);
    }
    if (held_.size() >= kHeldMax) drop_overdue(context);
    if (held_.size() >= kHeldMax) {
        return refuse(request, asker, pb::STATUS_RESOURCE_EXHAUSTED,
                      "too many reads are waiting for the log to be applied; try again later", context);
    }
    held_.emplace(minimum_index, std::move(held));
}

uint64_t StateMachine::answer(Message& request, const ReplyTo& asker, Context& context) {
    if (request->has_read_state() || request->has_hand_rows()) {
        request->has_read_state() ? on_read_state(request, context) : on_hand_rows(request, context);
        return kStatePieceRecords;
    }
    if (request->has_query()) {
        if (request->query().has_export_state()) {
            answer_export(*request->mutable_query()->mutable_export_state(), asker, context);
            return kStatePieceRecords;
        }
        Message reply;
        pb::QueryResult& result = *reply->mutable_query_result();
        if (request->query().clock_only()) {
            result.set_clock_us(state_->clock_us());
            result.set_clock_age_us(context.now_us() - applied_at_us_);
            context.reply(asker, std::move(reply));
            return ReplicatedState::kWorkOfCommand;
        }
        const uint64_t work = state_->answer_with_read_set(request->query(), &result);
        if (request->query().has_read_keyspace() || !result.mounts().empty())
            result.set_clock_age_us(context.now_us() - applied_at_us_);
        if (result.status().code() == pb::STATUS_OK) note_read(request->query(), context);
        if (request->query().has_watch_changes() || result.has_changes()) {
            const pb::Query& query = request->query();
            const pb::WatchChanges& watch = query.has_watch_changes() ? query.watch_changes() : query.with_changes();
            if (watch.session_id() == kChangeFeedSession || watch.session_id() == kCodingFeedSession)
                feed_until_us_ = context.now_us() + kChangeFeedUs;
            if (watch.after_index() > 0)
                changes_.fill(watch.after_index(), watch.session_id(), result.mutable_changes());
            if (watch.after_index() > state_->applied_index()) result.mutable_changes()->set_lost(true);
            state_->conceal(request->query(), result.mutable_changes());
        }
        context.reply(asker, std::move(reply));
        return work;
    }
    pb::StateHash hash;
    hash.set_applied_index(state_->applied_index());
    hash.set_hash(state_->hash());
    context.reply(asker, message_of(hash));
    return ReplicatedState::kWorkOfCommand;
}

void StateMachine::refuse(const Message& request, const ReplyTo& asker, pb::StatusCode code, std::string_view why,
                          Context& context) {
    if (!request->has_query()) return context.reply(asker, request_failed(code, why));
    Message reply;
    fill_status({code, why}, reply->mutable_query_result()->mutable_status());
    context.reply(asker, std::move(reply));
}

void StateMachine::answer_held(Context& context) {
    if (!held_.empty()) tell_leader_notes(context);  // A new leader needs them before its first page of chunks.
    const auto answerable = [this] { return !held_.empty() && (is_stuck_ || ready_for(held_.begin()->first)); };
    for (uint64_t work = 0; answerable() && work < kWorkPerTurn;) {
        work += serve(std::move(held_.extract(held_.begin()).mapped()), context);
    }
    if (answerable()) go_on_later(context);
}

void StateMachine::report(Context& context) {
    tell_leader_notes(context);
    if (pager_ != nullptr && (!pager_->is_ready(report_wait_) || report_wait_.miss.is_damaged)) return;
    attempt(&report_wait_, true, [&] {
        if (damaged_database_ != 0) tell_groups(context);  // The other groups must start, whatever else is unreadable.
        tell_unfinished(context);
        tell_groups(context);
        tell_shape(context);
        if (const uint64_t backup_s = state_->last_backup_us() / 1'000'000; backup_s != told_backup_s_) {
            context.metrics()
                .gauge("sandstore_backup_last_success_timestamp_seconds",
                       "When the last good backup began, in Unix time.")
                .set(static_cast<double>(backup_s));
            told_backup_s_ = backup_s;
        }
    });
    if (report_wait_.miss.is_damaged) note_damage(pager_->database(), pager_->damage(), context);
}

// Only commands bring the state on: somebody has to see to it that there are some, and to reckon the clock.
void StateMachine::tell_unfinished(Context& context) {
    const uint64_t due_us = state_->work_due_us();
    const bool same = due_us == told_due_us_ && state_->has_own_copies() == told_own_copies_;
    if (same && state_->clock_us() - told_clock_us_ < kClockToldEveryUs) return;
    told_own_copies_ = state_->has_own_copies();
    told_due_us_ = due_us;
    told_clock_us_ = state_->clock_us();
    pb::UnfinishedWork work;
    work.set_clock_us(state_->clock_us());
    work.set_due_us(due_us);
    work.set_own_copies(told_own_copies_);
    context.send({pb::ACTOR_FILES, context.self().instance}, message_of(work));
}

void StateMachine::tell_groups(Context& context) {
    const bool are_the_same = state_->groups_epoch() == told_groups_;
    if (are_the_same && state_->is_in_maintenance() == told_maintenance_) return;
    pb::GroupsChanged changed;
    changed.set_maintenance(state_->is_in_maintenance());
    if (!state_->fill_group_changes(told_groups_, changed.mutable_changes())) {
        changed.clear_changes();
        changed.set_index(state_->groups_epoch());
        state_->fill_groups(changed.mutable_groups());
    }
    told_groups_ = state_->groups_epoch();
    told_maintenance_ = changed.maintenance();
    context.send(pb::ACTOR_BALANCER, message_of(pb::GroupsChanged(changed)));
    if (!are_the_same) context.send(pb::ACTOR_GROUPS, message_of(std::move(changed)));
}

void StateMachine::tell_leader_notes(Context& context) {
    if (state_->leader_notes() == told_notes_) return;
    told_notes_ = state_->leader_notes();
    pb::LeaderNotes notes;
    if (!notes.ParseFromString(told_notes_)) notes.Clear();
    for (const pb::ActorKind actor : {pb::ACTOR_MOVER, pb::ACTOR_BALANCER, pb::ACTOR_CODER})
        context.send(actor, message_of(notes));
}

// Where it would be cut moves with every row: that is told once.
void StateMachine::tell_shape(Context& context) {
    if (auto dropped = state_->take_dropped()) let_go(std::move(dropped), context);
    pb::GroupShape shape;
    state_->fill_shape(&shape);
    // A shard is never split. Its replica follows the rows.
    if (settings_.is_shard()) return context.send(pb::ACTOR_SHARDS, message_of(std::move(shape)));
    if (shape.into() != 0) load_.begin_anew();
    const bool is_large = !shape.middle().empty();
    const bool may_be_split = shape.into() == 0 && shape.rows() >= RangeLoad::kBusyRowsMin;
    if (!is_large && may_be_split) shape.set_middle(load_.middle());
    if (!is_ready_to_split(!shape.middle().empty())) shape.clear_middle();
    // A replica that catches up can apply a whole split at once, after which the reported key is beyond its range.
    const bool may_be_beyond = shape.middle() < told_shape_.middle();
    if (shape.into() == told_shape_.into() && shape.middle().empty() == told_shape_.middle().empty() && !may_be_beyond)
        return;
    told_shape_ = shape;
    context.send(pb::ACTOR_GROUPS, message_of(std::move(shape)));
}

// The askers of these have heard of their deadline already; the room is needed.
void StateMachine::drop_overdue(Context& context) {
    for (auto at = held_.begin(); at != held_.end();) {
        const ReplyTo& asker = at->second.asker;
        if (asker.deadline_us == 0 || asker.deadline_us > context.now_us()) {
            ++at;
            continue;
        }
        refuse(at->second.request, asker, pb::STATUS_DEADLINE_EXCEEDED, "timed out waiting for the log to be applied",
               context);
        at = held_.erase(at);
    }
}

}  // namespace sandstore

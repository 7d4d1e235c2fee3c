#include "actors/range/table_state.h"

#include <algorithm>
#include <utility>

#include "actors/keyspace/keyspace.h"
#include "actors/objects/object_rows.h"
#include "actors/range/range_journal.h"
#include "actors/range/row_guard.h"
#include "actors/range/table_snapshot.h"
#include "actors/state/state_hasher.h"
#include "actors/table/restore_mark.h"
#include "actors/table/shard_changes.h"
#include "actors/table/table_check.h"
#include "runtime/check.h"

namespace sandstore {

Outcome TableState::check(const pb::Mutation& mutation) const {
    return check_table_mutation(mutation);
}

void TableState::begin_entry(uint64_t index) {
    SANDSTORE_CHECK(!is_unfinished(), "entry ", index - 1, " is not complete");
    index_ = index;
    touched_before_ = rows_.rows_touched();
    changed_key_.clear();
    is_command_ = false;
}

void TableState::end_entry() {
    if (!is_command_ && keyspace::is_open(rows_)) keyspace::note_election(&rows_, index_);
    work_ += rows_.rows_touched() - touched_before_;
}

void TableState::go_on() {
    const uint64_t touched = rows_.rows_touched();
    keyspace::continue_backlog(&rows_, index_, &backlog_);
    work_ += rows_.rows_touched() - touched;
}

void TableState::begin_life(uint64_t life) {
    const bool is_recovered = life > rows_.merging().life;
    rows_.begin_life(life, index_);
    journal_.is_full = false;
    journal::despite_damage(&journal_, index_, [&] { journal::begin_life(&journal_, life); });
    if (is_recovered && keyspace::is_open(rows_)) keyspace::skip_lost_revisions(&rows_, index_);
}

// Only leases end so; what changes rows in the same entry comes after them.
void TableState::pass_time() {
    rows_.end_leases(rows_.version_at(index_), clock_us_, kLeasesEndedPerCommand);
    is_command_ = true;
    if (keyspace::is_open(rows_)) keyspace::pass_time(&rows_, index_, clock_us_);
}

void TableState::keep_house() {
    if (keyspace::is_open(rows_)) backlog_ = keyspace::keep_house(&rows_, index_, clock_us_, {});
}

uint64_t TableState::work_due_us() const {
    return keyspace::is_open(rows_) ? keyspace::work_due_us(rows_, clock_us_) : rows_.lease_due_us();
}

Outcome TableState::perform(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    const bool is_guarded = mutation.storage_access() == pb::STORAGE_ACCESS_GUARDED;
    if (mutation.has_change_keyspace() && !is_guarded) {
        work_ += keyspace::change(mutation.change_keyspace(), when, &rows_, &backlog_, result->mutable_keyspace());
        return {};
    }
    if (keyspace::is_open(rows_)) return {pb::STATUS_EINVAL, "this table is written only through the etcd gateway"};
    if (Outcome outcome = is_guarded ? check_guarded_rows(mutation, rows_) : Outcome(); !outcome.ok()) return outcome;
    if (when.history_bytes_max != 0) rows_.trim_history(when.history_bytes_max);
    journal_.is_full = when.journal_full;
    if (mutation.has_change_journal()) {
        Outcome outcome;
        journal::despite_damage(&journal_, index_, [&] {
            outcome = journal::change_in_range(&journal_, mutation.change_journal(), rows_, clock_us_,
                                               result->mutable_journal());
        });
        return outcome;
    }
    if (mutation.has_change_object()) {
        const uint64_t hash_before = rows_.rows().weight();
        const Outcome outcome = change_object(mutation.change_object(), when, &rows_, result->mutable_object());
        if (outcome.ok()) changed_key_ = row_of(mutation.change_object().key());
        if (outcome.ok() && !journal_.empty() && rows_.rows().weight() != hash_before) {
            journal::despite_damage(&journal_, index_, [&] {
                journal::record_step(&journal_, mutation.change_object(), result->object(), rows_, when);
            });
        }
        return outcome;
    }
    const uint64_t version = rows_.version_at(when.index);
    if (mutation.has_change_rows()) {
        const pb::ChangeRows& request = mutation.change_rows();
        Outcome outcome = rows_.change(request, version, result->mutable_rows());
        if (!request.changes().empty() && outcome.ok() && !result->rows().refused()) {
            const pb::ChangeRows::Change& first = request.changes(0);
            changed_key_ = first.has_put() ? first.put().key() : first.remove().from();
            if (changed_key_ != kRestoreMark) journal::mark_rewound(&journal_);
        }
        return outcome;
    }
    SANDSTORE_CHECK(mutation.has_lease_rows(), "operation ", mutation.operation_case(), " was not checked");
    uint64_t lease_id = 0;
    const Outcome outcome = rows_.lease(mutation.lease_rows(), version, when.clock_us, &lease_id);
    result->set_lease_id(lease_id);
    return outcome;
}

uint64_t TableState::answer(const pb::Query& query, pb::QueryResult* result) const {
    Outcome outcome;
    uint64_t work = kWorkOfCommand;
    if (query.has_read_objects()) {
        outcome = read_objects(query.read_objects(), rows_, result->mutable_objects(), &work);
    } else if (query.has_read_keyspace()) {
        work += keyspace::read(query.read_keyspace(), rows_, backlog_, clock_us_, result->mutable_keyspace());
        result->mutable_keyspace()->set_applied_index(applied_index_);
    } else if (query.has_read_journal()) {
        outcome = journal::read_in_range(journal_, query.read_journal(), rows_, result->mutable_journal());
        work += result->journal().records_size();
    } else if (query.has_read_rows()) {
        outcome = rows_.read(query.read_rows(), result);
        if (query.read_rows().rehash()) work += RowTable::kRehashRowsMax;
    } else if (query.has_digest_rows()) {
        outcome = rows_.digest(query.digest_rows(), result->mutable_digest());
        pb::HeldRange& held = *result->mutable_digest()->mutable_held();
        held.mutable_range()->set_from(rows_.from());
        held.mutable_range()->set_to(rows_.to());
        held.set_closed_into(rows_.merging().closed_into);
        held.set_dividing_into(given_ == nullptr ? 0 : given_to_);
    } else if (query.has_watch_rows()) {
        outcome = rows_.watch(query.watch_rows(), rows_.version_at(applied_index_), result->mutable_row_changes());
    } else {
        outcome = {pb::STATUS_INVALID_ARGUMENT, "unsupported query for a table group"};
    }
    fill_status(outcome, result->mutable_status());
    return work + static_cast<uint64_t>(result->rows().rows_size() + result->row_changes().changes_size());
}

bool TableState::has_news(const pb::Query& query) const {
    if (query.has_read_keyspace()) return keyspace::can_answer(query.read_keyspace(), rows_);
    if (const pb::ReadJournal& read = query.read_journal(); read.has_wait())
        return rows_.is_closed() || rows_.to() != read.wait().range_end() || journal::has_news(journal_, read);
    const pb::WatchRows& watch = query.watch_rows();
    const bool waits = watch.after_version() != 0 && watch.after_version() == rows_.version_at(applied_index_);
    return !waits || !rows_.has(watch.range());
}

// The rows of a split in progress are counted by the group that receives them.
void TableState::fill_size(pb::StateSize* size) const {
    size->set_memory_bytes(rows_.memory_bytes() + sessions_.memory_bytes() + journal_.entries.memory_bytes());
    size->set_snapshot_bytes(rows_.snapshot_bytes() + sessions_.results().weight() + journal_.entries.payload_bytes());
    size->set_row_bytes(rows_.row_bytes());
}

std::unique_ptr<ReplicatedState> TableState::copy() const {
    return std::make_unique<TableState>(*this);
}

void TableState::persist(PageEncoder& archive) {
    archive(applied_index_, clock_us_, sessions_, rows_, backlog_);
    if (!journal_.empty()) archive(journal_.entries);  // Without it, release 0.4 can read the page.
}

void TableState::persist(PageDecoder& archive) {
    archive(applied_index_, clock_us_, sessions_, rows_, backlog_);
    journal_ = {};
    if (!archive.at_end()) archive(journal_.entries);
}

void TableState::persist(NodeLister& archive) {
    archive(applied_index_, clock_us_, sessions_, rows_, backlog_, journal_.entries);
}

void TableState::prefetch(std::string_view command_bytes) const {
    pb::Command command;
    if (!command.ParseFromArray(command_bytes.data(), static_cast<int>(command_bytes.size()))) return;
    const pb::Mutation& mutation = command.mutation();
    const RowTable::Rows& rows = rows_.rows();
    for (const auto& condition : mutation.change_rows().conditions()) rows.prefetch(condition.key());
    for (const auto& change : mutation.change_rows().changes()) {
        rows.prefetch(change.has_put() ? change.put().key() : change.remove().from());
    }
    keyspace::prefetch(mutation.change_keyspace(), rows_);
    if (mutation.has_change_object()) rows.prefetch(row_of(mutation.change_object().key()));
    for (const pb::ChangeObject& step : mutation.change_object().batch().steps()) rows.prefetch(row_of(step.key()));
}

std::unique_ptr<StateWriter> TableState::freeze() const {
    return std::make_unique<TableStateWriter>(*this);
}

std::unique_ptr<StateWriter> TableState::freeze_for_export(bool) const {
    TableState exported = *this;
    exported.journal_ = {};
    return exported.freeze();
}

std::unique_ptr<StateRestorer> TableState::restorer(const pb::StartStateMachine& settings) const {
    return std::make_unique<TableStateRestorer>(settings);
}

// --- Dividing --------------------------------------------------------------------------------------------------------

void TableState::configure(const pb::StartStateMachine& settings) {
    SessionedState::configure(settings);
    rows_max_ = settings.range_rows_max();
    bytes_max_ = settings.range_bytes_max();
}

bool TableState::perform_for_cluster(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    if (mutation.has_divide_rows()) {
        fill_status(divide(mutation.divide_rows(), when), result->mutable_status());
    } else if (mutation.has_close_rows()) {
        rows_.close(mutation.close_rows().into(), when.index, when.clock_us);
    } else if (mutation.change_keyspace().has_renewals()) {
        if (keyspace::is_open(rows_))
            backlog_ = keyspace::keep_house(&rows_, index_, clock_us_, mutation.change_keyspace().renewals());
    } else if (mutation.has_take_rows()) {
        fill_status(take(mutation.take_rows(), when, result), result->mutable_status());
    } else if (mutation.has_change_shard_rows()) {
        fill_status(change_shard_rows(mutation.change_shard_rows(), when.index, &rows_, result->mutable_rows()),
                    result->mutable_status());
    } else {
        return false;
    }
    result->set_clock_us(clock_us_);
    return true;
}

// Whoever proposes this may do so again, and late: each of the two steps is done once.
Outcome TableState::divide(const pb::DivideRows& request, const Occasion& when) {
    if (request.done()) {
        if (request.into() == given_to_ && given_ != nullptr) dropped_ = std::exchange(given_, nullptr);
        return {};
    }
    const bool is_within = request.at() > rows_.from() && (rows_.to().empty() || request.at() < rows_.to());
    // One that was divided off and merged again does not begin once more, however late this is.
    const bool is_late = rows_.is_closed() || rows_.has_taken(request.into());
    if (given_ != nullptr || !is_within || is_late)
        return {pb::STATUS_ESTALE, "the group was already split, or the split key is outside its range"};
    auto given = std::make_shared<TableState>(*this);
    given->dropped_ = nullptr;
    given->rows_ = rows_.cut(request.at());
    journal::note_split(&journal_, request.at());
    // Clients begin anew with the other group: what they asked of this one, this one remembers.
    given->sessions_ = Sessions();
    given->sessions_.configure(session_timeout_us_, sessions_max_);
    given_to_ = request.into();
    given_term_ = when.term;
    given_ = std::move(given);
    return {};
}

void TableState::fill_shape(pb::GroupShape* shape) const {
    shape->set_rows(rows_.rows().size());
    shape->set_bytes(rows_.row_bytes());
    if (shape->has_usage()) {                           // The caller asks for it.
        const RowUsage usage = rows_.usage_before("");  // Unlike the sum up to a key, it reads no page.
        shape->mutable_usage()->set_bytes(usage.bytes);
        shape->mutable_usage()->set_objects(usage.objects);
        shape->mutable_usage()->set_part_bytes(usage.part_bytes);
    }
    if (rows_.is_closed() || rows_.merging().takes_from != 0) return;
    if (given_ != nullptr) {
        shape->set_into(given_to_);
        shape->set_index(given_->applied_index_);
        shape->set_term(given_term_);
        return;
    }
    const bool is_large =
        (rows_max_ != 0 && rows_.rows().size() > rows_max_) || (bytes_max_ != 0 && rows_.row_bytes() > bytes_max_);
    if (!is_large || rows_.rows().size() < 2 || keyspace::is_open(rows_)) return;
    (void)rows_.rows().last().key();  // A split changes this page too, so it must not be decided if that is damaged.
    shape->set_middle(std::string(rows_.rows().nth(rows_.rows().size() / 2).key().view()));
}

// --- Merging ---------------------------------------------------------------------------------------------------------

bool TableState::fill_piece(std::string_view after, pb::TakeRows* piece) const {
    if (!rows_.is_closed()) return false;
    const size_t rows = rows_max_ == 0 ? kPieceRowsMax : std::min(kPieceRowsMax, 1 + rows_max_ / kPiecesOfRange);
    rows_.fill_piece(after, rows, piece);
    journal::add_to_piece(journal_, rows_, piece);
    return true;
}

Outcome TableState::take(const pb::TakeRows& request, const Occasion& when, pb::MutationResult* result) {
    auto forgotten = std::make_shared<TableState>();
    std::string up_to;
    const Outcome outcome = journal::take_piece(&journal_, request, when, &rows_, &up_to, &forgotten->rows_);
    result->mutable_rows()->mutable_found()->set_key(std::move(up_to));
    if (!forgotten->rows_.changes().empty()) dropped_ = std::move(forgotten);
    return outcome;
}

std::unique_ptr<StateWriter> TableState::freeze_given() const {
    return given_ == nullptr ? nullptr : given_->freeze();
}

std::unique_ptr<ReplicatedState> TableState::take_dropped() {
    if (dropped_ == nullptr) return nullptr;
    return std::make_unique<TableState>(*std::exchange(dropped_, nullptr));
}

uint64_t TableState::hash_of_given() const {
    if (given_ == nullptr) return 0;
    return StateHasher(StateHasher::Kind::kRowRange).add(given_to_).add(given_term_).add(given_->hash()).value();
}

}  // namespace sandstore

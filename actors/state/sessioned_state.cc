#include "actors/state/sessioned_state.h"

#include <algorithm>

#include "actors/log/record.h"
#include "actors/state/known.h"
#include "actors/state/level_0.h"
#include "actors/state/state_hasher.h"
#include "actors/state/state_writer.h"
#include "runtime/check.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

std::string result_of(const Outcome& outcome) {
    pb::MutationResult result;
    fill_status(outcome, result.mutable_status());
    return result.SerializeAsString();
}

// A remembered result of a failure has no sentence.
std::string with_usual_text(std::string bytes) {
    pb::MutationResult result;
    const bool read = result.ParseFromString(bytes);
    SANDSTORE_CHECK(read, "a result that was remembered cannot be read");
    if (result.status().code() == pb::STATUS_OK) return bytes;
    fill_status(result.status().code(), result.mutable_status());
    return result.SerializeAsString();
}

[[maybe_unused]] uint64_t commands_of_this_process = 0;  // For a planted fault: not the same on all replicas.

}  // namespace

void SessionedState::configure(const pb::StartStateMachine& settings) {
    chunk_commit_window_us_ = settings.chunk_commit_window_us();
    session_timeout_us_ = settings.session_timeout_us();
    sessions_max_ = settings.sessions_max();
    sessions_.configure(session_timeout_us_, sessions_max_);
}

void SessionedState::advance(uint64_t index) {
    SANDSTORE_CHECK(index == applied_index_ + 1, "index=", index, " applied=", applied_index_);
    begin_entry(index);
    applied_index_ = index;
    work_ += kWorkOfCommand;
}

void SessionedState::skip(uint64_t index) {
    advance(index);
    end_entry();
}

std::string SessionedState::apply(uint64_t index, std::string_view command_bytes, uint64_t term) {
    advance(index);
    work_ += command_bytes.size() / kCommandBytesPerWork;
    pb::Command command;
    const bool read = command.ParseFromArray(command_bytes.data(), static_cast<int>(command_bytes.size()));
    if (read && is_at_level_0()) {
        reduce_to_level_0(&command);
        term = 0;  // Chunk ids were not checked against it.
    } else if (Outcome outcome =
                   read ? check_known(command) : Outcome{pb::STATUS_INVALID_ARGUMENT, "it cannot be parsed"};
               !outcome.ok() && !planted("unknown-command-skipped")) {
        problem_ = str_cat("entry ", index, " of the log contains a command that this version does not support (",
                           outcome.why, "): upgrade this node to the version that the other nodes run");
        return result_of(outcome);
    }
    begin_life(term / kTermsOfALife);
    note_level(command.level());
    set_clock(command);
    std::string result = carry_out(command, index, term);
    end_entry();
    return result;
}

// What is over at this time ends.
void SessionedState::set_clock(const pb::Command& command) {
    // Before there is a clock, the first leader's wall clock is it.
    clock_us_ = std::max(clock_us_, command.clock_us() == 0 ? command.time_us() : command.clock_us());
    if (planted("session-expiry-by-local-order")) clock_us_ += commands_of_this_process++ % 2;
    sessions_.expire(clock_us_, is_at_level_0() ? kSessionsExpiredPerCommandAtLevel0 : kSessionsExpiredPerCommand);
    pass_time();
}

bool SessionedState::perform_for_cluster(const pb::Mutation&, const Occasion&, pb::MutationResult*) {
    return false;
}

std::string SessionedState::carry_out(const pb::Command& command, uint64_t index, uint64_t term) {
    const pb::Mutation& mutation = command.mutation();
    author_ = mutation.session_id();
    pb::MutationResult result;
    if (command.housekeeping()) {
        keep_house();
        result.set_clock_us(clock_us_);
        return result.SerializeAsString();
    }
    if (Outcome outcome = check(mutation); !outcome.ok()) return result_of(outcome);
    if (mutation.has_open_session()) {
        sessions_.open(session_number(index), clock_us_);
        result.set_session_id(session_number(index));
        return result.SerializeAsString();
    }
    Occasion when{command.time_us(), clock_us_, 0, 0, chunk_commit_window_us_, index, term, 0};
    when.default_copies = command.default_copies();
    const pb::CodingPolicy& policy = command.coding_policy();
    when.auto_coding = {policy.automatic().data(), policy.automatic().parity(), policy.is_default(), policy.promised()};
    when.journal_full = command.journal_full();
    if (perform_for_cluster(mutation, when, &result)) return result.SerializeAsString();
    if (mutation.has_close_session()) {
        const bool closed = sessions_.close(mutation.session_id(), clock_us_);
        end_session(mutation.session_id());
        return result_of(closed ? Outcome() : Outcome(pb::STATUS_SESSION_EXPIRED));
    }
    when.uid = mutation.uid();
    when.gid = mutation.gid();
    when.session = mutation.session_id();
    when.umask = mutation.umask();
    when.level = command.level();
    when.has_caller = mutation.has_caller();
    when.history_bytes_max = command.history_bytes_max();
    if (command.has_memory_room_bytes()) when.memory_room_bytes = command.memory_room_bytes();
    when.inline_full = command.inline_full();
    if (Outcome outcome = check_turn(mutation); !outcome.ok()) return result_of(outcome);
    return apply_in_session(mutation, when);
}

std::string SessionedState::apply_in_session(const pb::Mutation& mutation, const Occasion& when) {
    std::string bytes;
    switch (sessions_.admit(mutation.session_id(), mutation.sequence(), mutation.oldest_needed(), clock_us_, &bytes)) {
        case Sessions::Admission::kDuplicate:
            if (planted("dedup-dropped")) {
                pb::MutationResult again;
                fill_status(perform(mutation, when, &again), again.mutable_status());
                return again.SerializeAsString();
            }
            return with_usual_text(std::move(bytes));
        case Sessions::Admission::kUnknown:
            return result_of(pb::STATUS_SESSION_EXPIRED);
        case Sessions::Admission::kForgotten:
            return result_of(
                {pb::STATUS_INVALID_ARGUMENT,
                 "the result for this sequence number is no longer kept; whether it was applied is unknown"});
        case Sessions::Admission::kNew:
            break;
    }
    pb::MutationResult result;
    const Outcome outcome = perform(mutation, when, &result);
    // An Outcome has only static text, so an operation leaves a message with values in its result.
    const std::string message = result.status().code() == outcome.code ? result.status().message() : "";
    if (!outcome.ok()) result.Clear();
    fill_status(message.empty() ? outcome : Outcome(outcome.code, message), result.mutable_status());
    result.set_clock_us(clock_us_);
    bytes = result.SerializeAsString();
    // Sentences differ between versions, and the hash must not: what is remembered says why by its code alone.
    if (!outcome.ok()) result.mutable_status()->clear_message();
    // Level 0 remembers the message. The errno texts are the same in all releases.
    if (!outcome.ok() && is_at_level_0()) fill_status(outcome.code, result.mutable_status());
    sessions_.remember(mutation.session_id(), mutation.sequence(), outcome.ok() ? bytes : result.SerializeAsString());
    return bytes;
}

std::unique_ptr<StateWriter> ReplicatedState::freeze_for_export(bool) const {
    return freeze();
}

std::unique_ptr<StateWriter> SessionedState::freeze_given() const {
    return nullptr;
}

uint64_t SessionedState::combine(uint64_t tables_hash, uint64_t sessions_hash) const {
    return StateHasher(StateHasher::Kind::kState)
        .add(chunk_commit_window_us_)
        .add(session_timeout_us_)
        .add(sessions_max_)
        .add(applied_index_)
        .add(clock_us_)
        .add(tables_hash)
        .add(sessions_hash)
        .value();
}

}  // namespace sandstore

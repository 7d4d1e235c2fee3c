// GroupLogs at the start: the common log is read once, and each group is told its part when its RaftNode is there.
#include <algorithm>
#include <utility>

#include "actors/log/group_log_entry.h"
#include "actors/log/group_logs.h"
#include "actors/log/record.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {
constexpr uint64_t kRetryUs = 10'000;
}  // namespace

void GroupLogs::on_open(uint32_t group, Context& context) {
    if (state_ == State::kRunning) return tell_recovered(group, context);
    opening_.insert(group);
    begin(context);
}

void GroupLogs::on_close(uint32_t group, const ReplyTo& asker, Context& context) {
    if (state_ != State::kRunning) {
        closing_.emplace_back(group, asker);
        return begin(context);
    }
    pb::GroupLogEntry entry;
    entry.set_group(group);
    entry.set_closed(true);
    add_entry(entry, Payload());
    groups_.erase(group);
    submit(context).closer = asker;
}

void GroupLogs::begin(Context& context) {
    if (state_ != State::kIdle) return;
    SANDSTORE_CHECK(start_, "a group was started before the log was configured");
    state_ = State::kRecovering;
    pb::StartLog log = *start_;
    log.set_of_groups(true);
    log.set_directory(std::string(kDirectory));
    context.send(kOwnLog, message_of(std::move(log)));
}

void GroupLogs::on_log_recovered(const pb::LogRecovered& recovered, Context& context) {
    next_place_ = recovered.first_index();
    last_place_ = recovered.last_index();
    read_back(context);
}

void GroupLogs::read_back(Context& context) {
    if (next_place_ > last_place_) return go_on(context);
    pb::LogRead read;
    read.set_first_index(next_place_);
    read.set_last_index(last_place_);
    read.set_max_bytes(kRecoveryBytes);
    back_request_ = context.ask(kOwnLog, message_of(read), kLogTimeoutUs);
}

void GroupLogs::on_read_back(const Message& message, Context& context) {
    back_request_ = 0;
    if (message->log_records().status().code() != pb::STATUS_OK) {  // The disk is short of something for a moment.
        context.arm_timer(kRetryUs, 0);
        return;
    }
    RecordReader reader(message.payload);
    for (Record record; reader.next(&record);) replay(next_place_++, record.data);
    read_back(context);
}

void GroupLogs::replay(uint64_t place, const Payload& data) {
    pb::GroupLogEntry entry;
    Payload records;
    SANDSTORE_CHECK(decode_group_log_entry(data, &entry, &records), "place=", place, " bytes=", data.size());
    take_up(entry, records, place, data.size());
}

void GroupLogs::go_on(Context& context) {
    state_ = State::kRunning;
    for (auto& [id, group] : groups_) {
        group.index.close_gaps();
        for (const uint64_t freed : group.index.take_freed()) release(freed);
    }
    dropped_ = 0;
    for (const uint32_t group : std::exchange(opening_, {})) tell_recovered(group, context);
    for (const auto& [group, asker] : std::exchange(closing_, {})) on_close(group, asker, context);
}

void GroupLogs::tell_recovered(uint32_t id, Context& context) {
    Group& group = groups_[id];
    // Whoever had it open before has ended, and its writes are nobody's any more. Those that follow are durable after
    // them.
    for (Waiter& waiter : waiters_) {
        if (waiter.group && waiter.group->instance == id) waiter.group.reset();
    }
    group.open = true;
    pb::LogRecovered recovered;
    recovered.set_first_index(group.index.first_index());
    recovered.set_last_index(group.index.last_index());
    uint64_t term = 0;
    for (const auto& [first, piece] : group.index.pieces()) {
        if (piece.term == term) continue;
        term = piece.term;
        pb::TermRun* run = recovered.add_term_runs();
        run->set_first_index(first);
        run->set_term(term);
    }
    *recovered.mutable_hard_state() = group.hard_state;
    for (const auto& [index, configuration] : group.configurations) {
        if (index < group.index.first_index()) continue;
        pb::ConfigurationAt* added = recovered.add_configurations();
        added->set_index(index);
        added->set_configuration(configuration);
    }
    context.send({pb::ACTOR_RAFT, id}, message_of(std::move(recovered)));
    if (space_.full()) context.send({pb::ACTOR_RAFT, id}, message_of(pb::LogSpace(space_)));
}

}  // namespace sandstore

#include "actors/log/group_logs.h"

#include <algorithm>
#include <utility>

#include "actors/log/group_log_entry.h"
#include "actors/log/record.h"
#include "actors/log/segment_format.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

void GroupLogs::receive(Message message, Context& context) {
    switch (message->body_case()) {
        case pb::Envelope::kStartLog:
            SANDSTORE_CHECK(!start_, "the groups' log was started twice");
            start_ = message->start_log();
            return;
        case pb::Envelope::kOpenGroupLog:
            // A split or merge must not overtake the writes of the other group that it involves.
            release_held(true, context);
            return on_open(message->open_group_log().group(), context);
        case pb::Envelope::kCloseGroupLog:
            release_held(true, context);
            return on_close(message->close_group_log().group(), reply_to(message), context);
        case pb::Envelope::kLogWrite:
        case pb::Envelope::kLogRead:
        case pb::Envelope::kLogCompact:
            if (message->from_actor() != pb::ACTOR_LOG && gate_.must_wait(message))
                return gate_.hold(std::move(message));
            return on_group_message(message, context);
        case pb::Envelope::kLogRecovered:
            return on_log_recovered(message->log_recovered(), context);
        case pb::Envelope::kLogPersisted:
            return on_log_persisted(message->log_persisted(), context);
        case pb::Envelope::kLogSpace:
            return on_log_space(message->log_space(), context);
        case pb::Envelope::kNodeResources:
            disk_low_ = message->node_resources().disk_low();
            return move_oldest(context);
        case pb::Envelope::kLogRecords:
            return on_log_records(message, context);
        case pb::Envelope::kRequestFailed:
            return on_request_failed(message, context);
        case pb::Envelope::kTimerFired:
            return read_back(context);
        default:
            return context.unexpected(message);
    }
}

void GroupLogs::on_group_message(const Message& message, Context& context) {
    if (message->has_log_write()) return on_log_write(message, context);
    if (message->has_log_read()) return on_log_read(message, context);
    on_log_compact(message, context);
}

void GroupLogs::release_held(bool is_forced, Context& context) {
    while (const std::optional<Message> message = gate_.release(is_forced)) on_group_message(*message, context);
}

// --- Writing ---------------------------------------------------------------------------------------------------------

// Of a RaftNode that has ended something may still have been on its way.
void GroupLogs::on_log_write(const Message& message, Context& context) {
    const uint32_t id = message->from_instance();
    const auto group = groups_.find(id);
    if (group == groups_.end() || !group->second.open) return;
    const pb::LogWrite& write = message->log_write();
    pb::GroupLogEntry entry;
    entry.set_group(id);
    if (write.has_hard_state()) *entry.mutable_hard_state() = write.hard_state();
    if (write.has_restart()) *entry.mutable_restart() = write.restart();

    RecordReader reader(message.payload);
    size_t begin = 0;  // Of the records of `entry`.
    size_t end = 0;
    const auto finish_entry = [&] {
        add_entry(entry, message.payload.slice(begin, end - begin));
        entry.Clear();
        entry.set_group(id);
        begin = end;
    };
    for (RecordHeader header; reader.next_header(&header); end = reader.offset()) {
        const bool is_full = end - begin + header.encoded_bytes() > kEntryBytesMax;
        if (entry.record_count() > 0 && (header.term != entry.term() || is_full)) finish_entry();
        if (entry.record_count() == 0) entry.set_first_index(header.index);
        entry.set_term(header.term);
        entry.set_record_count(entry.record_count() + 1);
    }
    SANDSTORE_CHECK(!reader.damaged(), "group=", id, " write_id=", write.write_id(), " ", reader.problem());
    finish_entry();

    pb::LogPersisted persisted;
    persisted.set_write_id(write.write_id());
    persisted.set_last_index(group->second.index.last_index());
    persisted.set_last_term(group->second.index.last_term());
    if (planted("group-write-not-waited-for"))
        context.send(sender_of(message), message_of(pb::LogPersisted(persisted)));
    Waiter& waiter = submit(context);
    waiter.group = sender_of(message);
    waiter.persisted = std::move(persisted);
    waiter.group_id = id;
    waiter.bytes = message.payload.size();
    gate_.note_written(id, waiter.bytes);
}

// Into the write that is being made.
void GroupLogs::add_entry(const pb::GroupLogEntry& entry, const Payload& records) {
    const std::string data = encode_group_log_entry(entry, records);
    if (first_entry_ == 0) first_entry_ = next_place_;
    append_record(&entries_, 1, next_place_, RecordType::kCommand, std::string_view(data));
    take_up(entry, records, next_place_++, data.size());
}

GroupLogs::Waiter& GroupLogs::submit(Context& context) {
    if (appended_bytes_ == nullptr) {
        appended_bytes_ = &context.metrics().counter("sandstore_group_wal_append_bytes_total",
                                                     "Bytes appended to the log that the table groups share.");
        syncs_ = &context.metrics().counter("sandstore_group_wal_syncs_total",
                                            "Group commits of the log that the table groups share.");
    }
    appended_bytes_->add(entries_.size());
    pb::LogWrite write;
    write.set_write_id(++last_write_);
    write.set_first_index(first_entry_);
    write.set_record_count(static_cast<uint32_t>(next_place_ - first_entry_));
    context.send(kOwnLog, message_of(std::move(write), Payload(std::move(entries_))));
    entries_.clear();
    first_entry_ = 0;
    return waiters_.emplace_back(Waiter{last_write_, front(), {}, {}, {}});
}

// What an entry says, when it is written as when it is read back.
void GroupLogs::take_up(const pb::GroupLogEntry& entry, const Payload& records, uint64_t place, uint64_t bytes) {
    Group& group = groups_[entry.group()];
    uint32_t times = 0;
    if (entry.closed()) {
        group.index.restart(0, 0);
        release(std::exchange(group.hard_state_place, 0));
        group.hard_state.Clear();
    }
    if (entry.has_hard_state()) {
        release(std::exchange(group.hard_state_place, place));
        group.hard_state = entry.hard_state();
        ++times;
    }
    if (entry.has_restart()) group.index.restart(entry.restart().index(), entry.restart().term());
    if (entry.first_index() != 0) {
        const GroupLogIndex::Piece piece{entry.first_index(), entry.record_count(), entry.term(), place};
        entry.moved() ? group.index.move(piece) : group.index.append(piece);
        ++times;
    }
    if (times > 0) {
        uses_[place] = {entry.group(), times, bytes, written_bytes_};
        used_bytes_ += bytes;
    }
    written_bytes_ += bytes;
    for (const uint64_t freed : group.index.take_freed()) release(freed);
    note_configurations(entry, records);
}

void GroupLogs::note_configurations(const pb::GroupLogEntry& entry, const Payload& records) {
    std::map<uint64_t, std::string>& configurations = groups_.at(entry.group()).configurations;
    if (entry.closed() || entry.has_restart()) configurations.clear();
    if (entry.first_index() == 0) return;
    // Moved records replace nothing, but after a restart they are the only copy of their configurations.
    if (!entry.moved()) configurations.erase(configurations.lower_bound(entry.first_index()), configurations.end());
    RecordReader reader(records);
    for (RecordHeader header; reader.next_header(&header);) {
        if (header.type != RecordType::kConfiguration) continue;
        const Payload data = records.slice(reader.offset() - header.data_bytes, header.data_bytes);
        configurations[header.index] = data.to_string();
    }
    SANDSTORE_CHECK(!reader.damaged(), "group=", entry.group(), " ", reader.problem());
}

void GroupLogs::release(uint64_t place) {
    const auto use = uses_.find(place);
    if (use == uses_.end() || --use->second.times > 0) return;
    used_bytes_ -= use->second.bytes;
    uses_.erase(use);
}

void GroupLogs::on_log_persisted(const pb::LogPersisted& persisted, Context& context) {
    if (syncs_ != nullptr) syncs_->add(1);
    uint64_t front = 0;
    while (!waiters_.empty() && waiters_.front().write_id <= persisted.write_id()) {
        const Waiter waiter = std::move(waiters_.front());
        waiters_.pop_front();
        front = waiter.front;
        gate_.note_durable(waiter.group_id, waiter.bytes);
        if (waiter.group) context.send(*waiter.group, message_of(pb::LogPersisted(waiter.persisted)));
        if (waiter.closer) context.reply(*waiter.closer, message_of(pb::StatusReply()));
    }
    drop_front(std::max(front, waiters_.empty() ? this->front() : 0), context);
    release_held(false, context);
    move_oldest(context);
}

// --- The beginning of the log goes -----------------------------------------------------------------------------------

void GroupLogs::on_log_compact(const Message& message, Context& context) {
    if (message->from_actor() == pb::ACTOR_LOG) {
        vacated_before_ = message->log_compact().first_index();
        return move_oldest(context);
    }
    const auto group = groups_.find(message->from_instance());
    if (group == groups_.end()) return;
    group->second.index.drop_before(message->log_compact().first_index());
    std::map<uint64_t, std::string>& configurations = group->second.configurations;
    configurations.erase(configurations.begin(), configurations.lower_bound(group->second.index.first_index()));
    for (const uint64_t freed : group->second.index.take_freed()) release(freed);
    if (waiters_.empty()) drop_front(front(), context);
    if (disk_low_ || start_->segment_bytes_min() != 0) move_oldest(context);
}

// Nothing before `front` is needed, and whatever took its place is durable.
void GroupLogs::drop_front(uint64_t front, Context& context) {
    if (planted("idle-group-forgotten") && uses_.size() > 1) front = std::max(front, std::next(uses_.begin())->first);
    if (front <= dropped_) return;
    dropped_ = front;
    pb::LogCompact compact;
    compact.set_first_index(front);
    context.send(kOwnLog, message_of(compact));
}

void GroupLogs::move_oldest(Context& context) {
    if (state_ != State::kRunning || move_request_ != 0 || uses_.empty()) return;
    const auto& [place, use] = *uses_.begin();
    const uint64_t segment_bytes = start_->segment_bytes() == 0 ? kSegmentBytesDefault : start_->segment_bytes();
    // On a nearly full disk, an idle group's vote must not pin segments. Blocks take more of a segment than their
    // entries do, so any garbage is reason enough, provided that what is moved fits into the log's reserve.
    const bool is_eager = disk_low_ && used_bytes_ <= segment_bytes / kEagerShareOfSegment;
    const bool is_small = start_->segment_bytes_min() != 0 && used_bytes_ <= segment_bytes / 2;
    const uint64_t room = is_eager ? 0 : is_small ? start_->segment_bytes_min() : 2 * segment_bytes;
    const bool is_in_the_way = is_small && place < vacated_before_;
    if (!is_in_the_way && written_bytes_ - use.offset <= room + kWasteTimes * used_bytes_) return;
    moved_place_ = place;
    pb::LogRead read;
    read.set_first_index(place);
    read.set_last_index(place);
    move_request_ = context.ask(kOwnLog, message_of(read), kLogTimeoutUs);
}

void GroupLogs::on_oldest_read(const Message& message, Context& context) {
    move_request_ = 0;
    const auto use = uses_.find(moved_place_);
    RecordReader reader(message.payload);
    Record record;
    pb::GroupLogEntry old;
    Payload records;
    const bool is_read = message->log_records().status().code() == pb::STATUS_OK && reader.next(&record);
    if (use == uses_.end() || !is_read || !decode_group_log_entry(record.data, &old, &records)) return;
    const Group& group = groups_.at(old.group());
    pb::GroupLogEntry entry;
    entry.set_group(old.group());
    entry.set_moved(true);
    if (group.hard_state_place == moved_place_) *entry.mutable_hard_state() = group.hard_state;
    const auto piece = group.index.pieces().lower_bound(old.first_index());
    const bool has_some =
        old.first_index() != 0 && piece != group.index.pieces().end() && piece->second.place == moved_place_;
    if (has_some) {
        entry.set_first_index(piece->second.first_index);
        entry.set_record_count(static_cast<uint32_t>(piece->second.count));
        entry.set_term(piece->second.term);
        records = slice_records(records, piece->second.first_index, piece->second.end());
    }
    add_entry(entry, has_some ? records : Payload());
    submit(context);
}

void GroupLogs::on_log_space(const pb::LogSpace& space, Context& context) {
    space_ = space;
    for (const auto& [id, group] : groups_) {
        if (group.open) context.send({pb::ACTOR_RAFT, id}, message_of(pb::LogSpace(space)));
    }
}

// --- Reading ---------------------------------------------------------------------------------------------------------

void GroupLogs::on_log_read(const Message& message, Context& context) {
    reads_waiting_.push_back({reply_to(message), message->from_instance(), message->log_read()});
    read_next(context);
}

// From the first entry on as far as one read of the common log reaches; who wants more asks again.
void GroupLogs::read_next(Context& context) {
    while (!reads_waiting_.empty() && reads_.size() < kReadsAtOnce) {
        Read read = std::move(reads_waiting_.front());
        reads_waiting_.pop_front();
        const auto group = groups_.find(read.group);
        const GroupLogIndex::Piece* piece =
            group == groups_.end() ? nullptr : group->second.index.find(read.wanted.first_index());
        if (piece == nullptr) {
            refuse_read(read, make_status(pb::STATUS_ENOENT, "the log does not hold this entry"), context);
            continue;
        }
        pb::LogRead common;
        common.set_first_index(piece->place);
        common.set_last_index(std::min(piece->place + kPlacesInOneRead, next_place_) - 1);
        common.set_max_bytes(read.wanted.max_bytes());
        reads_.emplace(context.ask(kOwnLog, message_of(common), kLogTimeoutUs), std::move(read));
    }
}

void GroupLogs::on_log_records(const Message& message, Context& context) {
    const RequestId request = message->reply_to();
    if (request == back_request_) return on_read_back(message, context);
    if (request == move_request_) return on_oldest_read(message, context);
    const auto read = reads_.extract(request);
    if (read.empty()) return;
    answer_read(read.mapped(), message, context);
    read_next(context);
}

void GroupLogs::answer_read(const Read& read, const Message& message, Context& context) {
    const pb::LogRecords& common = message->log_records();
    if (common.status().code() != pb::STATUS_OK) return refuse_read(read, common.status(), context);
    const auto group = groups_.find(read.group);
    uint64_t next = read.wanted.first_index();
    pb::LogRecords answer;
    Payload found;
    RecordReader reader(message.payload);
    for (Record record; group != groups_.end() && next <= read.wanted.last_index() && reader.next(&record);) {
        const GroupLogIndex::Piece* piece = group->second.index.find(next);
        if (piece == nullptr || piece->place != record.index) continue;
        pb::GroupLogEntry entry;
        Payload records;
        SANDSTORE_CHECK(decode_group_log_entry(record.data, &entry, &records), "place=", record.index);
        const uint64_t end = std::min(piece->end(), read.wanted.last_index() + 1);
        found.append(slice_records(records, next, end));
        next = end;
        answer.set_last_term(piece->term);
    }
    if (next == read.wanted.first_index()) {
        return refuse_read(read, make_status(pb::STATUS_ENOENT, "the entry was replaced"), context);
    }
    answer.mutable_status();
    answer.set_first_index(read.wanted.first_index());
    answer.set_record_count(static_cast<uint32_t>(next - read.wanted.first_index()));
    context.reply(read.asker, message_of(std::move(answer), std::move(found)));
}

void GroupLogs::refuse_read(const Read& read, const pb::Status& status, Context& context) {
    pb::LogRecords answer;
    *answer.mutable_status() = status;
    answer.set_first_index(read.wanted.first_index());
    context.reply(read.asker, message_of(std::move(answer)));
}

void GroupLogs::on_request_failed(const Message& message, Context& context) {
    const RequestId request = message->reply_to();
    if (request == back_request_) {
        return context.fail_stop(
            str_cat("Cannot read the table groups' log: ", message->request_failed().status().message()));
    }
    if (request == move_request_) {
        move_request_ = 0;
        return;
    }
    const auto read = reads_.extract(request);
    if (!read.empty()) refuse_read(read.mapped(), message->request_failed().status(), context);
    read_next(context);
}

}  // namespace sandstore

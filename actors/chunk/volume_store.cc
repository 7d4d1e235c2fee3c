// VolumeStore: appending chunks.
#include "actors/chunk/volume_store.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "runtime/check.h"
#include "runtime/disk/disk_error.h"
#include "runtime/metrics.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

uint64_t VolumeStore::garbage_of(const Volume& volume) const {
    const uint64_t returned = volume.returned_bytes + volume.holes_bytes;
    return volume.end - std::min(volume.end, kVolumeHeaderBytes + volume.live_bytes + returned);
}

uint64_t VolumeStore::garbage_bytes() const {
    uint64_t bytes = 0;
    for (const auto& [number, volume] : volumes_) bytes += garbage_of(volume);
    return bytes;
}

uint64_t VolumeStore::unencrypted_bytes() const {
    uint64_t bytes = 0;
    for (const auto& [number, volume] : volumes_) {
        if (is_to_be_encrypted(volume)) bytes += kVolumeHeaderBytes + volume.live_bytes + garbage_of(volume);
    }
    return bytes;
}

// --- Where a chunk is

VolumeStore::Place VolumeStore::place_of(const ChunkIndex::Entry& entry) const {
    if (entry.volume == ChunkIndex::kOwnFile) {
        const bool set_aside = set_aside_.contains(entry.key);
        return {set_aside ? damaged_chunk_path(entry.key) : chunk_path(entry.key), 0, head_bytes(entry.length)};
    }
    const auto volume = volumes_.find(entry.volume);  // A read may end after it has gone.
    const VolumeHeader header = volume == volumes_.end() ? VolumeHeader{entry.volume} : VolumeHeader(volume->second);
    return Place::in(header, entry.offset(), entry.key, entry.length);
}

// Up to there all that was written is durable, or will never count.
uint64_t VolumeStore::settled_to(const Volume& volume) {
    if (planted("index-covers-writes-under-way")) return volume.end;
    return volume.in_flight.empty() ? volume.end : *volume.in_flight.begin();
}

DecodedHead VolumeStore::decode_head_of(std::string_view bytes, const ChunkIndex::Entry& entry) const {
    if (entry.volume == ChunkIndex::kOwnFile) return decode_head(bytes, entry.key, entry.length);
    const auto volume = volumes_.find(entry.volume);
    if (volume == volumes_.end()) return {HeadProblem::kDamaged, "the volume is missing", {}};
    if (volume->second.encrypted) {
        if (!decode_record_header(bytes, volume->second.salt, entry.offset())) {
            return {HeadProblem::kDamaged, "the first record header is damaged", {}};
        }
        bytes.remove_prefix(kChunkRecordHeaderBytes);
    }
    return decode_record_head(bytes, volume->second.salt, entry.offset(), entry.key, entry.length);
}

// --- Appending

void VolumeStore::put(ChunkHead head, Payload data, Stored stored, Context& context) {
    Put put;
    put.head = std::move(head);
    put.data = std::move(data);
    put.stored = std::move(stored);
    lane_for(put).queue.push_back(std::move(put));
    written_meanwhile_ = true;
    start_writes(context);
}

// The limit shrinks with small volumes, so that the simulator uses both lanes.
VolumeStore::WriteLane& VolumeStore::lane_for(const Put& put) {
    constexpr uint64_t kBulkShareOfVolume = 64;
    return put.is_bulk() || put.head.length >= options_.volume_bytes / kBulkShareOfVolume ? bulk_ : small_;
}

void VolumeStore::start_writes(Context& context) {
    for (WriteLane* lane : {&bulk_, &small_}) {  // A small group that writes zeros would hold back the bulk lane.
        while (!lane->queue.empty() && lane->in_flight < lane->in_flight_max && !writing_apart_) {
            if (lane->queue.front().room) {
                write_rooms(*lane, context);
            } else {
                write_group(next_group(lane->queue, context), context);
            }
        }
    }
}

// Of the same volume, one behind the other.
VolumeStore::Group VolumeStore::next_group(std::deque<Put>& queue, Context& context) {
    Group group;
    Volume& volume = volume_for(queue.front().head.length, context);
    group.volume = volume.number;
    group.begin = group.end = volume.end;
    while (!queue.empty() && group.puts.size() < kGroupChunksMax) {
        const Put& next = queue.front();
        const uint64_t end = group.end + volume.bytes_of(next.head.length);
        const bool fits = end - group.begin <= kGroupBytesMax && end <= options_.volume_bytes && !next.alone;
        if (!group.puts.empty() && (!fits || next.room)) break;
        const bool alone = next.alone;
        group.end = end;
        group.puts.push_back(std::move(queue.front()));
        queue.pop_front();
        if (alone) break;
    }
    volume.end = group.end;
    volume.in_flight.insert(group.begin);
    const uint64_t ahead = std::min(kZeroedAheadBytes, options_.volume_bytes / 8);
    const bool is_concurrent = group.puts.size() > 1 || small_.in_flight + bulk_.in_flight > 0;
    if (is_concurrent && group.end - group.begin >= group.puts.size() * kStreamedChunkBytes)
        volume.busy_to = group.end + ahead;
    // One that failed before is tried with nothing beside it.
    if (!group.puts.front().alone && group.end - group.begin <= kSmallGroupBytes &&
        group.end > std::max(volume.zeroed_to, volume.busy_to)) {
        const uint64_t room_to = std::min(group.end + ahead, options_.volume_bytes);
        // Should the disk give no answer, the next record begins there.
        volume.zeroed_to = group.zeroed_to = std::max(room_to - room_to % kRecordAlignment, group.end);
    }
    return group;
}

VolumeStore::Volume& VolumeStore::volume_for(uint64_t chunk_length, Context& context) {
    const auto open = volumes_.find(open_volume_);
    if (open != volumes_.end()) {
        const uint64_t end = open->second.end;
        if (end == kVolumeHeaderBytes || end + open->second.bytes_of(chunk_length) <= options_.volume_bytes)
            return open->second;
        seal(open->second, context);
    }
    do {
        last_number_ = last_number_ % kVolumeNumberMax + 1;
    } while (taken_.contains(last_number_) || volumes_.contains(last_number_));
    open_volume_ = last_number_;
    Volume& volume = volumes_[open_volume_];
    volume.number = open_volume_;
    volume.salt = static_cast<uint32_t>(context.random());
    volume.encrypted = encrypts_;
    return volume;
}

void VolumeStore::seal(Volume& volume, Context& context) {
    volume.sealed = true;
    garbage_came_ = true;
    if (open_volume_ == volume.number) open_volume_ = 0;
    const uint32_t number = volume.number;
    const auto done = [this, number](const pb::Status&, Context& now) {
        drop_when_empty(number, now);
        consider_vacuum(now);
    };
    write_index(number, true, done, context);
}

// To the write that the call ends with. Of a chunk that came in parts, only what stands in front of its data.
void VolumeStore::add_record(const Volume& volume, uint64_t offset, const Put& put, DiskCall* call) {
    pb::DiskOperation::Write& write = *call->request.mutable_operations()->rbegin()->mutable_write();
    const Place place = Place::in(volume, offset, put.head.key, put.head.length);
    Payload bytes(encode_record_head(put.head, volume, offset));
    bytes.append(put.data);
    place.mark(0, bytes.size(), write.length(), write.mutable_sealed());
    if (!put.room) bytes.append(Payload(std::string(record_padding(put.head.length, volume.encrypted), '\0')));
    write.set_length(write.length() + bytes.size());
    write.set_uncached(put.is_bulk());
    call->payload.append(std::move(bytes));
}

// A new volume's header goes with each group until one of them is durable.
void VolumeStore::write_group(Group group, Context& context) {
    const Volume& volume = volumes_.at(group.volume);
    const std::string file = volume_file(group.volume);
    DiskCall call;
    if (!volume.begun) {
        group.apart = true;
        call.make_directory(kChunkDirectory);
        // That chunks are gone can be written when the disk is full.
        if (!group.puts.front().alone) call.zero(volume_index_file(group.volume), 0, kIndexRoomBytes);
        call.write(file, 0, Payload(encode_volume_header(volume)));
    }
    group.write_at = static_cast<uint32_t>(call.request.operations_size());
    call.write(file, group.begin, {});
    uint64_t offset = group.begin;
    for (const Put& put : group.puts) {
        add_record(volume, offset, put, &call);
        offset += volume.bytes_of(put.head.length);
    }
    SANDSTORE_CHECK(offset == group.end, "offset=", offset, " end=", group.end);
    group.apart = (group.apart || group.zeroed_to > group.end) && !planted("room-made-over-others");
    writing_apart_ = writing_apart_ || group.apart;
    if (group.zeroed_to > group.end) call.zero(file, group.end, group.zeroed_to - group.end);
    if (!planted("chunk-group-not-synced")) call.sync(file);
    lane_for(group.puts.front()).in_flight++;
    context.metrics()
        .counter("sandstore_chunk_write_requests_total", "Disk requests that stored one or several chunks.")
        .add();
    disk_.ask(
        std::move(call),
        [this, group = std::move(group)](DiskOutcome& outcome, Context& now) mutable {
            end_group(group, outcome, now);
        },
        context);
}

void VolumeStore::end_group(Group& group, DiskOutcome& outcome, Context& context) {
    lane_for(group.puts.front()).in_flight--;
    if (group.apart) writing_apart_ = false;
    const auto found = volumes_.find(group.volume);
    SANDSTORE_CHECK(found != volumes_.end(), "volume=", group.volume);
    Volume& volume = found->second;
    volume.in_flight.erase(group.begin);
    if (outcome.ok()) {
        if (!std::exchange(volume.begun, true)) volume.index_room_to = kIndexRoomBytes;
        uint64_t offset = group.begin;
        for (Put& put : group.puts) {
            take_stored(volume, offset, put, context);
            offset += volume.bytes_of(put.head.length);
        }
        write_index_when_behind(volume, context);
        for (const Put& put : group.puts) end_put(put, {}, 0, context);
        consider_vacuum(context);
    } else {
        fail_group(group, outcome, context);
    }
    drop_when_empty(group.volume, context);
    start_writes(context);
}

void VolumeStore::write_index_when_behind(const Volume& volume, Context& context) {
    const uint64_t settled = settled_to(volume);
    const bool behind = settled - std::min(settled, volume.covered_to) >= kIndexEveryBytes;
    if (volume.sealed || behind || volume.pending.size() >= kIndexEveryEntries) {
        write_index(volume.number, volume.sealed, {}, context);
    }
}

// Where a write failed nothing is written any more, unless nobody has come behind it and the disk is done with it.
// While it is not, it may still make its room, too.
void VolumeStore::fail_group(Group& group, DiskOutcome& outcome, Context& context) {
    Volume& volume = volumes_.at(group.volume);
    const bool refused = outcome.refused();
    const bool nothing_whole =
        refused || (outcome.answered && group.puts.size() == 1 && outcome.reply.failed_operation() <= group.write_at);
    const bool bad_place = is_unreadable(outcome.error());  // The next one is written elsewhere.
    if (nothing_whole && !bad_place && volume.end == group.end && !volume.sealed) volume.end = group.begin;
    if (!outcome.answered && !refused) {
        volume.end = std::max(volume.end, group.zeroed_to);
        volume.kept = true;
        if (!volume.begun) {  // Nor is anything else written there, or to its index.
            volume.sealed = volume.lost = true;
            if (open_volume_ == volume.number) open_volume_ = 0;
        }
    }
    const pb::Status status = outcome.status(str_cat("store chunk ", to_string(group.puts.front().head.key)));
    const bool was_alone = group.puts.size() == 1 && group.puts.front().alone;
    if (outcome.answered && !was_alone) {
        context.warn("Batched chunk write failed; retrying each chunk separately",
                     {{"chunks", group.puts.size()}, {"reason", status.message()}});
        for (auto put = group.puts.rbegin(); put != group.puts.rend(); ++put) {
            put->alone = true;
            lane_for(*put).queue.push_front(std::move(*put));
        }
        return;
    }
    if (outcome.answered) context.error("Cannot store a chunk", {{"reason", status.message()}});
    for (Put& put : group.puts) put.stored(status, outcome.error(), context);
}

void VolumeStore::take_stored(Volume& volume, uint64_t offset, Put& put, Context& context) {
    VolumeIndexEntry written;
    written.offset = offset;
    written.record.key = put.head.key;
    written.record.length = put.head.length;
    written.record.allocated_at_us = put.head.allocated_at_us;
    const std::optional<ChunkIndex::Entry> there = index_.find(put.head.key);
    put.is_refused = !put.moved_from && options_.is_index_full();
    garbage_came_ = garbage_came_ || put.is_refused;
    // Or it was deleted, or rewritten, while it was being moved.
    if (put.is_refused || (put.moved_from && (!there || there->place() != *put.moved_from))) {
        written.kind = VolumeIndexEntry::Kind::kGone;
        volume.pending.push_back(written);
        volume.gone_pending = true;
        return;
    }
    volume.pending.push_back(written);
    volume.live++;
    volume.live_bytes += volume.bytes_of(put.head.length);
    if (there) drop_place(*there, context);
    ChunkIndex::Entry entry;
    entry.key = put.head.key;
    entry.allocated_at_us = put.head.allocated_at_us;
    entry.length = static_cast<uint32_t>(put.head.length);
    entry.volume = volume.number;
    entry.disk = disk_.number();
    entry.offset_8 = static_cast<uint32_t>(offset / 8);
    index_.put(entry);
}

void VolumeStore::end_put(const Put& put, const pb::Status& status, int error, Context& context) {
    put.stored(put.is_refused ? status_of(pb::STATUS_ENOSPC, "the chunk index is full") : status, error, context);
}

// What the index has had there is garbage now.
void VolumeStore::drop_place(const ChunkIndex::Entry& entry, Context& context) {
    if (entry.volume == ChunkIndex::kOwnFile) return remove_own_file(entry.key, context);
    const auto found = volumes_.find(entry.volume);
    if (found == volumes_.end()) return;
    Volume& volume = found->second;
    SANDSTORE_CHECK(volume.live > 0 && volume.live_bytes >= volume.bytes_of(entry.length), "volume=", entry.volume,
                    " live=", volume.live, " bytes=", volume.live_bytes);
    volume.live--;
    volume.live_bytes -= volume.bytes_of(entry.length);
    volume.vacuum_in_vain = false;
    garbage_came_ = true;
    if (volume.live == 0) emptied_.insert(volume.number);
    VolumeIndexEntry gone;
    gone.kind = VolumeIndexEntry::Kind::kGone;
    gone.offset = entry.offset();
    gone.record.key = entry.key;
    gone.record.length = entry.length;
    gone.record.allocated_at_us = entry.allocated_at_us;
    volume.pending.push_back(gone);
    volume.gone_pending = true;
}

void VolumeStore::set_damaged(ChunkKey key, bool damaged, Context& context) {
    index_.set_damaged(key, damaged);
    const std::optional<ChunkIndex::Entry> entry = index_.find(key);
    if (entry->volume == ChunkIndex::kOwnFile) {
        if (!damaged) own_files_.push_back(key);
        return consider_vacuum(context);
    }
    VolumeIndexEntry now;
    now.kind = damaged ? VolumeIndexEntry::Kind::kDamaged : VolumeIndexEntry::Kind::kStored;
    now.offset = entry->offset();
    now.record.key = key;
    now.record.length = entry->length;
    now.record.allocated_at_us = entry->allocated_at_us;
    if (const auto volume = volumes_.find(entry->volume); volume != volumes_.end()) {
        volume->second.vacuum_in_vain = false;
        garbage_came_ = true;
        volume->second.pending.push_back(now);
        write_index(entry->volume, false, {}, context);
    }
}

void VolumeStore::note_own_file(ChunkKey key, bool set_aside) {
    if (set_aside) set_aside_.insert(key);
    if (!set_aside) own_files_.push_back(key);
}

void VolumeStore::forget(ChunkKey key) {
    const std::optional<ChunkIndex::Entry> entry = index_.find(key);
    if (!entry) return;
    const uint32_t number = entry->volume;
    index_.erase(key);
    set_aside_.erase(key);
    if (number == ChunkIndex::kOwnFile) return;
    for (const ChunkKey lost : index_.keys_in_volume(number)) index_.erase(lost);
    const auto volume = volumes_.find(number);
    if (volume == volumes_.end()) return;
    volume->second.live = volume->second.live_bytes = 0;
    volume->second.sealed = volume->second.kept = volume->second.lost = true;
    if (open_volume_ == number) open_volume_ = 0;
}

}  // namespace sandstore

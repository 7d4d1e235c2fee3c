// VolumeStore: room for the records of chunks that come in parts. Their data is written as it comes, without a sync;
// when all of it is there, the record's head follows, and one sync for all that wait. Until then no index says that the
// volume is known that far, and at the next start such a record is none.
#include <algorithm>
#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "actors/chunk/volume_store.h"
#include "runtime/check.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore {

// Not behind a group that makes room there itself, nor where the volume's header is not durable yet.
std::optional<VolumeStore::Room> VolumeStore::make_room(uint64_t chunk_length, Context& context) {
    if (writing_apart_ || !open_) return std::nullopt;
    Volume& volume = volume_for(chunk_length, context);
    if (!volume.begun) {
        begin_volume(volume, context);
        return std::nullopt;
    }
    const Room room{volume.number, volume.end, chunk_length, volume.encrypted};
    volume.end += volume.bytes_of(chunk_length);
    volume.in_flight.insert(room.begin);
    written_meanwhile_ = true;
    return room;
}

// With nothing but its header. Otherwise the first group would do that.
void VolumeStore::begin_volume(Volume& volume, Context& context) {
    const uint32_t number = volume.number;
    const std::string file = volume_file(number);
    DiskCall call;
    call.make_directory(kChunkDirectory);
    call.zero(volume_index_file(number), 0, kIndexRoomBytes);
    call.write(file, 0, Payload(encode_volume_header(volume)));
    call.sync(file);
    writing_apart_ = true;
    small_.in_flight++;
    volume.in_flight.insert(volume.end);
    disk_.ask(
        std::move(call),
        [this, number](DiskOutcome& outcome, Context& now) {
            writing_apart_ = false;
            small_.in_flight--;
            Volume& begun = volumes_.at(number);
            begun.in_flight.clear();
            if (outcome.ok()) {
                begun.begun = true;
                begun.index_room_to = kIndexRoomBytes;
            } else if (!outcome.answered && !outcome.refused()) {  // Nothing is written there any more.
                begun.kept = begun.sealed = begun.lost = true;
                if (open_volume_ == number) open_volume_ = 0;
            }
            start_writes(now);
        },
        context);
}

void VolumeStore::write_in_room(const Room& room, ChunkKey key, uint64_t offset, Payload data, ChunkDisk::Done done,
                                Context& context) {
    SANDSTORE_CHECK(offset + data.size() <= room.chunk_length, "offset=", offset, " bytes=", data.size());
    written_meanwhile_ = true;
    DiskCall call;
    const Place place = Place::in(volumes_.at(room.volume), room.begin, key, room.chunk_length);
    place.write(place.head_bytes + offset, std::move(data), &call);
    call.request.mutable_operations(0)->mutable_write()->set_uncached(room.chunk_length >= kBulkChunkBytes);
    disk_.ask(
        std::move(call),
        [this, number = room.volume, done = std::move(done)](DiskOutcome& outcome, Context& now) {
            // The disk may still write there: its files must stay.
            if (!outcome.answered && !outcome.refused()) volumes_.at(number).kept = true;
            done(outcome, now);
        },
        context);
}

void VolumeStore::put_in_room(const Room& room, ChunkHead head, Stored stored, Context& context) {
    SANDSTORE_CHECK(head.length == room.chunk_length, "length=", head.length, " room for ", room.chunk_length);
    Put put;
    put.head = std::move(head);
    put.stored = std::move(stored);
    put.room = room;
    lane_for(put).queue.push_back(std::move(put));
    start_writes(context);
}

void VolumeStore::leave_room(const Room& room, Context& context) {
    give_up_room(room);
    write_index_when_behind(volumes_.at(room.volume), context);
    drop_when_empty(room.volume, context);
    consider_vacuum(context);
}

// What was written there is garbage.
void VolumeStore::give_up_room(const Room& room) {
    Volume& volume = volumes_.at(room.volume);
    volume.in_flight.erase(room.begin);
    volume.vacuum_in_vain = false;
    garbage_came_ = true;
    const uint64_t bytes = volume.bytes_of(room.chunk_length);
    if (bytes < kPunchBytes) return;
    volume.holes.emplace_back(room.begin, room.begin + bytes);
    volume.holes_bytes += bytes;
}

// All that wait for the same volume, one behind the other in the queue.
void VolumeStore::write_rooms(WriteLane& lane, Context& context) {
    std::deque<Put>& queue = lane.queue;
    const uint32_t number = queue.front().room->volume;
    const Volume& volume = volumes_.at(number);
    const std::string file = volume_file(number);
    DiskCall call;
    std::vector<Put> puts;
    while (!queue.empty() && queue.front().room && queue.front().room->volume == number &&
           puts.size() < kGroupChunksMax) {
        const Put& put = puts.emplace_back(std::move(queue.front()));
        queue.pop_front();
        const uint64_t begin = put.room->begin;
        call.write(file, begin, {});
        add_record(volume, begin, put, &call);
        if (const uint64_t padding = record_padding(put.head.length, volume.encrypted); padding > 0) {
            call.write(file, begin + volume.bytes_of(put.head.length) - padding, Payload(std::string(padding, '\0')));
        }
    }
    call.sync(file);
    lane.in_flight++;
    context.metrics()
        .counter("sandstore_chunk_write_requests_total", "Disk requests that stored one or several chunks.")
        .add();
    disk_.ask(
        std::move(call),
        [this, puts = std::move(puts)](DiskOutcome& outcome, Context& now) mutable {
            end_rooms(std::move(puts), outcome, now);
        },
        context);
}

void VolumeStore::end_rooms(std::vector<Put> puts, DiskOutcome& outcome, Context& context) {
    lane_for(puts.front()).in_flight--;
    const uint32_t number = puts.front().room->volume;
    pb::Status status = outcome.status(str_cat("store chunk ", to_string(puts.front().head.key)));
    // The disk may still write there.
    if (!outcome.answered && !outcome.refused()) volumes_.at(number).kept = true;
    // Of a volume whose file is gone, the parts that came before are gone, too.
    const bool is_lost = volumes_.at(number).lost;
    if (is_lost && outcome.ok()) status = status_of(pb::STATUS_EIO, "the volume file is missing");
    for (Put& put : puts) {
        Volume& volume = volumes_.at(number);
        if (is_ok(status)) {
            volume.in_flight.erase(put.room->begin);
            take_stored(volume, put.room->begin, put, context);
        } else {
            give_up_room(*put.room);
        }
    }
    garbage_came_ = garbage_came_ || volumes_.at(number).sealed;  // It was passed over as long as it was written to.
    write_index_when_behind(volumes_.at(number), context);
    for (const Put& put : puts) end_put(put, status, outcome.error(), context);
    consider_vacuum(context);
    drop_when_empty(number, context);
    start_writes(context);
}

}  // namespace sandstore

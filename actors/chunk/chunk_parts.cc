#include "actors/chunk/chunk_parts.h"

#include <algorithm>
#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "actors/chunk/volume_format.h"
#include "runtime/crc32c.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

pb::Status not_here(ChunkKey key, std::string_view what) {
    return status_of(pb::STATUS_UNAVAILABLE,
                     str_cat(what, " of chunk ", to_string(key), " did not arrive at this node"));
}

}  // namespace

// Nothing: the chunk can come.
std::optional<pb::Status> ChunkParts::begin(ChunkKey key, uint64_t chunk_length, Context& context) {
    if (chunks_.size() >= kChunksMax) {
        return status_of(pb::STATUS_RESOURCE_EXHAUSTED, "too many chunk writes are in progress on this node");
    }
    const std::optional<uint32_t> disk = disks_.choose(record_bytes(chunk_length), 0, context);
    if (!disk) return status_of(pb::STATUS_ENOSPC, "");
    Arriving& chunk = chunks_[key];
    chunk.length = chunk_length;
    chunk.disk = *disk;
    bytes_held_ += chunk_length;
    find_room(&chunk, context);
    return std::nullopt;
}

void ChunkParts::find_room(Arriving* chunk, Context& context) {
    if (chunk->room) return;
    chunk->room = disks_.make_room(chunk->disk, chunk->length, context);
    if (chunk->room) bytes_held_ -= chunk->length;
}

bool ChunkParts::has_memory(ChunkKey key) const {
    const auto found = chunks_.find(key);
    return found != chunks_.end() && !found->second.room;
}

void ChunkParts::take(ChunkKey key, uint64_t chunk_length, uint64_t offset, Payload data, Done done, Context& context) {
    auto found = chunks_.find(key);
    // Whoever begins again after a part that failed gets a new place.
    const bool failed = found != chunks_.end() && !is_ok(found->second.problem);
    if (offset == 0 && failed && found->second.writing == 0) {
        remove(found, context);
        found = chunks_.end();
    }
    if (found == chunks_.end()) {
        if (offset != 0) return done(not_here(key, "the previous part"), context);
        if (const std::optional<pb::Status> why = begin(key, chunk_length, context)) return done(*why, context);
        found = chunks_.find(key);
    }
    Arriving& chunk = found->second;
    if (chunk.dropped)
        return done(status_of(pb::STATUS_UNAVAILABLE, "the chunk write was abandoned; restart it"), context);
    if (!is_ok(chunk.problem)) return done(chunk.problem, context);
    if (chunk.length != chunk_length) {
        return done(status_of(pb::STATUS_EEXIST,
                              str_cat("chunk ", to_string(key), " is already being written with a different length")),
                    context);
    }
    chunk.touched_at_us = context.now_us();
    if (offset > chunk.received) return done(not_here(key, "the previous part"), context);
    if (offset + data.size() <= chunk.received) return done({}, context);
    data = data.slice(chunk.received - offset, data.size());
    offset = chunk.received;
    add_checksums(&chunk, data);
    chunk.received += data.size();
    chunk.data.append(std::move(data));
    find_room(&chunk, context);
    if (!chunk.room) return done({}, context);
    const bool waits = chunk.room->place.encrypted && chunk.received < chunk.length;
    const uint64_t rest = waits ? chunk.received % kChunkBlockBytes : 0;
    if (chunk.data.size() == rest) return done({}, context);
    offset = chunk.received - chunk.data.size();
    data = chunk.data.slice(0, chunk.data.size() - rest);
    chunk.data = Payload(chunk.data.slice(data.size(), rest).to_string());  // Lets go of the part that it came in.
    write(key, chunk, offset, std::move(data), std::move(done), context);
}

void ChunkParts::add_checksums(Arriving* chunk, const Payload& data) {
    for (uint64_t done = 0; done < data.size();) {
        const uint64_t in_block = (chunk->received + done) % kChunkBlockBytes;
        const uint64_t length = std::min(kChunkBlockBytes - in_block, data.size() - done);
        if (in_block == 0) chunk->block_crc32c.push_back(0);
        uint32_t& crc = chunk->block_crc32c.back();
        crc = crc32c(data.slice(done, length), crc);
        done += length;
    }
}

void ChunkParts::write(ChunkKey key, Arriving& chunk, uint64_t offset, Payload data, Done done, Context& context) {
    const uint64_t bytes = data.size();
    bytes_held_ += bytes;
    ++chunk.writing;
    disks_.write_in_room(
        *chunk.room, key, offset, std::move(data),
        [this, key, bytes, done = std::move(done)](DiskOutcome& outcome, Context& now) {
            const pb::Status status = outcome.status(str_cat("store a part of chunk ", to_string(key)));
            on_written(key, bytes, status, now);
            done(status, now);
        },
        context);
}

void ChunkParts::on_written(ChunkKey key, uint64_t bytes, const pb::Status& status, Context& context) {
    const auto found = chunks_.find(key);
    Arriving& chunk = found->second;
    bytes_held_ -= bytes;
    --chunk.writing;
    if (!is_ok(status) && is_ok(chunk.problem)) chunk.problem = status;
    if (chunk.writing > 0) return;
    if (chunk.then) return std::exchange(chunk.then, nullptr)(context);
    if (chunk.dropped) remove(found, context);
}

// --- The whole chunk

void ChunkParts::finish(ChunkHead head, Done stored, Context& context) {
    const auto found = chunks_.find(head.key);
    const bool is_coming = found != chunks_.end() && !found->second.dropped && !found->second.then;
    const auto is_whole = [](const Arriving& chunk) {
        return chunk.received == chunk.length || (chunk.room && planted("parts-missing-in-a-chunk"));
    };
    if (!is_coming || !is_whole(found->second)) return stored(not_here(head.key, "some parts"), context);
    if (found->second.writing == 0) return make_chunk(std::move(head), std::move(stored), context);
    found->second.then = [this, head = std::move(head), stored = std::move(stored)](Context& now) mutable {
        make_chunk(std::move(head), std::move(stored), now);
    };
}

void ChunkParts::make_chunk(ChunkHead head, Done stored, Context& context) {
    const auto found = chunks_.find(head.key);
    const Arriving& chunk = found->second;
    pb::Status status = chunk.problem;
    if (is_ok(status) && (chunk.length != head.length || chunk.block_crc32c != head.block_crc32c) &&
        !planted("parts-missing-in-a-chunk")) {
        status = status_of(pb::STATUS_CORRUPTED,
                           str_cat("the parts of chunk ", to_string(head.key), " do not match its checksums"));
    }
    if (!is_ok(status)) {
        remove(found, context);
        return stored(status, context);
    }
    const std::optional<DiskSet::Room> room = chunk.room;
    const uint32_t disk = chunk.disk;
    const Payload data = chunk.data;
    chunks_.erase(found);
    if (room) return disks_.put_in_room(*room, std::move(head), std::move(stored), context);
    disks_.put(
        disk, std::move(head), data,
        [this, bytes = data.size(), stored = std::move(stored)](const pb::Status& ended, Context& now) {
            bytes_held_ -= bytes;
            stored(ended, now);
        },
        context);
}

void ChunkParts::drop(ChunkKey key, Context& context) {
    const auto found = chunks_.find(key);
    if (found == chunks_.end() || found->second.then) return;
    if (found->second.writing == 0) return remove(found, context);
    found->second.dropped = true;
}

void ChunkParts::drop_idle(Context& context) {
    std::vector<ChunkKey> idle;
    for (const auto& [key, chunk] : chunks_) {
        if (context.now_us() - chunk.touched_at_us >= kIdleUs) idle.push_back(key);
    }
    for (const ChunkKey key : idle) drop(key, context);
}

void ChunkParts::drop_all(Context& context) {
    std::vector<ChunkKey> all;
    for (const auto& [key, chunk] : chunks_) all.push_back(key);
    for (const ChunkKey key : all) drop(key, context);
}

void ChunkParts::remove(Chunks::iterator at, Context& context) {
    const std::optional<DiskSet::Room> room = at->second.room;
    if (!room) bytes_held_ -= at->second.length;
    chunks_.erase(at);
    if (room) disks_.leave_room(*room, context);
}

}  // namespace sandstore

// Chunks that come in parts (ChunkPut.Part): what has come of each, until it is whole. A plain object that ChunkService
// owns.
//
// The bytes go into the room that a volume has for the chunk as they come; only where no volume has any just now they
// are kept in memory, until there is some. Nothing of it counts: a node that ends has forgotten it, and so has one that
// nobody sends the next part to for a while. finish() makes the chunk of it, durable.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "actors/chunk/chunk_file.h"
#include "actors/chunk/disk_set.h"

namespace sandstore {

class ChunkParts {
 public:
    static constexpr size_t kChunksMax = 4096;
    static constexpr uint64_t kIdleUs = 60'000'000;  // Between two parts, at most.

    using Done = std::function<void(const pb::Status&, Context&)>;

    explicit ChunkParts(DiskSet& disks) : disks_(disks) {}

    // The part of a chunk of this length that begins at `offset`. `done` when it is written. What has come before is
    // not written again. ENOSPC: no disk has room for the chunk; UNAVAILABLE: the parts before it are not here.
    void take(ChunkKey key, uint64_t chunk_length, uint64_t offset, Payload data, Done done, Context& context);
    // `stored` when the chunk is durable. UNAVAILABLE: not all of it is here; CORRUPTED: it is not what `head` says.
    void finish(ChunkHead head, Done stored, Context& context);
    void drop(ChunkKey key, Context& context);
    void drop_idle(Context& context);
    void drop_all(Context& context);

    // In memory, of a chunk without room all that it will take: what was begun can be ended.
    uint64_t bytes_held() const { return bytes_held_; }
    bool has_memory(ChunkKey key) const;  // All of the chunk is counted there.

 private:
    struct Arriving {
        uint64_t length = 0;
        uint64_t received = 0;
        std::vector<uint32_t> block_crc32c;  // Of what was received: the last one may go on.
        std::optional<DiskSet::Room> room;
        uint32_t disk = 0;
        Payload data;          // Without room; or the beginning of a block that is sealed when it is whole.
        size_t writing = 0;    // Parts on their way to the disk.
        pb::Status problem;    // Of one of them.
        bool dropped = false;  // Gone when nothing is being written any more.
        std::function<void(Context&)> then;  // When nothing is, the chunk is to be finished.
        uint64_t touched_at_us = 0;
    };
    using Chunks = std::map<ChunkKey, Arriving>;

    std::optional<pb::Status> begin(ChunkKey key, uint64_t chunk_length, Context& context);
    void find_room(Arriving* chunk, Context& context);
    static void add_checksums(Arriving* chunk, const Payload& data);
    void write(ChunkKey key, Arriving& chunk, uint64_t offset, Payload data, Done done, Context& context);
    void on_written(ChunkKey key, uint64_t bytes, const pb::Status& status, Context& context);
    void make_chunk(ChunkHead head, Done stored, Context& context);
    void remove(Chunks::iterator at, Context& context);

    DiskSet& disks_;
    Chunks chunks_;
    uint64_t bytes_held_ = 0;
};

}  // namespace sandstore

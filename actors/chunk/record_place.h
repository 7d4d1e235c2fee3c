// Where a chunk stands on its disk, and how to ask the port for it. Whoever uses this sees its head with its data right
// behind, and counts bytes so (`from`), whether the record is encrypted or not. Of one that is, only the whole head and
// whole blocks of the data can be read or written.
#pragma once

#include <cstdint>
#include <string>

#include "actors/chunk/volume_format.h"
#include "runtime/disk/disk_call.h"
#include "runtime/disk/sealed_blocks.h"

namespace sandstore {

struct RecordPlace {
    std::string file;
    uint64_t head_at = 0;     // In the file.
    uint64_t head_bytes = 0;  // The data follows.
    std::string name = {};    // Under which its blocks are sealed. Empty: they are not.

    // Of the record that begins at `offset`.
    static RecordPlace in(const VolumeHeader& volume, uint64_t offset, ChunkKey key, uint64_t chunk_length);

    uint64_t offset_of(uint64_t from) const;  // In the file.
    void read(uint64_t from, uint64_t length, bool from_disk, DiskCall* call) const;
    void write(uint64_t from, Payload bytes, DiskCall* call) const;
    // For an operation on more than this: so many of its bytes, from `at` on, are those of this record from `from` on.
    void mark(uint64_t from, uint64_t length, uint64_t at, SealedParts* parts) const;
};

}  // namespace sandstore

#include "actors/chunk/record_place.h"

#include <algorithm>

#include "runtime/check.h"

namespace sandstore {

static_assert(kChunkBlockBytes == kSealedBlockBytes);

RecordPlace RecordPlace::in(const VolumeHeader& volume, uint64_t offset, ChunkKey key, uint64_t chunk_length) {
    RecordPlace place{volume_file(volume.number), offset, record_head_bytes(chunk_length)};
    if (!volume.encrypted) return place;
    place.head_bytes += kChunkRecordHeaderBytes;
    place.name = sealed_name(key, chunk_length);
    return place;
}

uint64_t RecordPlace::offset_of(uint64_t from) const {
    if (name.empty() || from == 0) return head_at + from;
    return head_at + head_bytes + kBlockTrailerBytes + sealed_bytes(from - head_bytes);
}

void RecordPlace::read(uint64_t from, uint64_t length, bool from_disk, DiskCall* call) const {
    call->read(file, offset_of(from), length, from_disk);
    mark(from, length, 0, call->request.mutable_operations()->rbegin()->mutable_read()->mutable_sealed());
}

void RecordPlace::write(uint64_t from, Payload bytes, DiskCall* call) const {
    const uint64_t length = bytes.size();
    call->write(file, offset_of(from), std::move(bytes));
    mark(from, length, 0, call->request.mutable_operations()->rbegin()->mutable_write()->mutable_sealed());
}

// What the head has behind its first header is block 0.
void RecordPlace::mark(uint64_t from, uint64_t length, uint64_t at, SealedParts* parts) const {
    if (name.empty()) return;
    SANDSTORE_CHECK(
        from == 0 ? length >= head_bytes : from >= head_bytes && (from - head_bytes) % kChunkBlockBytes == 0,
        "from=", from, " length=", length, " head=", head_bytes);
    const uint64_t begin = from == 0 ? kChunkRecordHeaderBytes : 0;
    const uint64_t end = from == 0 ? head_bytes : length;
    pb::SealedBlocks& part = *parts->Add();
    part.set_at(at + begin);
    part.set_length(end - begin);
    part.set_name(name);
    part.set_first_block(from == 0 ? 0 : static_cast<uint32_t>(1 + (from - head_bytes) / kChunkBlockBytes));
    if (length > end) mark(end, length - end, at + end, parts);
}

}  // namespace sandstore

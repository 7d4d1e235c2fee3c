#include "actors/objects/stored_blob.h"

#include <algorithm>

#include "runtime/hex.h"

namespace sandstore {

uint64_t block_of(std::string_view blob) {
    return from_big_endian(blob.substr(0, sizeof(uint64_t)));
}

google::protobuf::RepeatedPtrField<pb::Extent> extents_of(const pb::StoredBlob& stored) {
    const uint64_t fragments = std::max(stored.data_fragments(), 1U);
    const uint64_t chunk_bytes = (stored.length() + fragments - 1) / fragments;
    google::protobuf::RepeatedPtrField<pb::Extent> extents;
    uint64_t covered = 0;
    for (const pb::ChunkPlace& place : stored.chunks()) {
        pb::Extent& extent = *extents.Add();
        *extent.mutable_chunk() = place;
        extent.set_chunk_length(chunk_bytes);
        extent.set_offset(stored.offset() + covered);
        extent.set_length(std::min(chunk_bytes, stored.length() - covered));
        covered += extent.length();
    }
    return extents;
}

}  // namespace sandstore

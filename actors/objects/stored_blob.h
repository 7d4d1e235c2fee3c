// Blobs that are stored before the root group learns of them (docs/design/write-paths.md).
#pragma once

#include <cstdint>
#include <string_view>

#include "messages/fs.pb.h"
#include "runtime/features.h"

namespace sandstore {

inline constexpr uint32_t kBlobBlocksLevel = feature::kBlobBlocks;
inline constexpr int kBlobsPerEntryMax = 256;
inline constexpr uint32_t kBlobMode = 0600;

// Returns the block in which a blob was written, or a random number for a blob that was reserved.
uint64_t block_of(std::string_view blob);

// Returns one extent for each chunk. Those of parity fragments have the length 0.
google::protobuf::RepeatedPtrField<pb::Extent> extents_of(const pb::StoredBlob& stored);

}  // namespace sandstore

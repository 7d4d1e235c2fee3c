// The content of CopyObject and UploadPartCopy. The copy shares the source's chunks, and the source is read only if the
// copy needs a digest that is not stored. Bytes are rewritten for SSE-C, whose ciphertext is bound to its blob, and
// when the source's chunks are less or differently protected than the destination requires.
#pragma once

#include "services/s3/content.h"

namespace sandstore::s3 {

struct CopyRange {
    uint64_t offset = 0;
    uint64_t length = 0;
};

// Gives the put or put_part `step` the content, size, ETag and a checksum of kind `kind` of a range of the source, and
// commits it. The range must lie within the source. Throws Error, also for refusals.
Task<pb::ObjectChanged> copy_content(Call& call, const CopySource& source, CopyRange range, pb::ChecksumKind kind,
                                     pb::ChangeObject* step);

}  // namespace sandstore::s3

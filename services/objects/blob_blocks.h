// Commits an object of one chunk with one entry of its range. The gateway keeps blocks open for the buckets that it
// writes to, and registers the blobs of each with the entry that closes it (docs/design/write-paths.md).
#pragma once

#include <map>
#include <memory>
#include <optional>

#include "services/objects/buckets.h"

namespace sandstore::s3 {

class ObjectStore;

class BlobBlocks {
 public:
    explicit BlobBlocks(ObjectStore& store);
    ~BlobBlocks();

    // Stores `content` and commits the put in `step` with it. Returns nothing if no block could be used: nothing has
    // changed then, and the caller reserves a blob. Throws Error.
    Task<std::optional<pb::ObjectChanged>> put(BucketPointer bucket, std::string key, pb::ChangeObject step,
                                               Payload content, pb::Acknowledge acknowledge);

 private:
    struct Block;
    struct Rotation;

    uint64_t distance_us() const;
    Task<std::shared_ptr<Block>> take_block(BucketPointer bucket);
    Task<> rotate(Rotation& rotation);
    Task<> close_first(Rotation& rotation, uint64_t fill_us);
    Task<> send(Rotation& rotation, pb::ChangeBlobs request);
    Task<> finish(std::shared_ptr<Block> block);

    ObjectStore& store_;
    std::map<std::string, std::shared_ptr<Rotation>> rotations_;  // By table.
    Errands errands_;
};

}  // namespace sandstore::s3

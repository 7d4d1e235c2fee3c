// Registers blobs from the rows that name them, which any node may do at any time (docs/design/write-paths.md). All
// functions need feature level 13, can be repeated, and throw Error.
#pragma once

#include <vector>

#include "services/objects/object_store.h"

namespace sandstore::s3 {

Task<pb::MutationResult> change_blobs(Router& router, std::string table, pb::ChangeBlobs request);
// Removes up to kBlobsPerEntryMax rows, with one entry for each range (ChangeObject.ForgetRows).
Task<> forget_rows(Router& router, std::string table, std::vector<std::string> rows);

// Afterwards the root group has the object's blob.
Task<> register_blob_of(Router& router, const Bucket& bucket, const pb::ObjectVersion& object);
// The same for all objects of the bucket with this table.
Task<> register_all_blobs(Router& router, std::string table);
// Closes blocks of one bucket, whatever their gateways still do. Needs all ranges of the bucket.
Task<> fence_and_close(Router& router, std::vector<pb::BlobBlock> blocks);

// While this node leads the root group, closes the blocks of gateways that have failed. It never ends or throws.
Task<> keep_closing_abandoned_blocks(Router& router);

}  // namespace sandstore::s3

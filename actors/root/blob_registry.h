// The root group's part in storing blobs: it opens and closes blocks, and makes files of content that gateways have
// stored (docs/design/write-paths.md).
#pragma once

#include "actors/fs/namespace.h"
#include "actors/root/grant_table.h"

namespace sandstore {

// For one entry. Its arguments must outlive it.
class BlobRegistry {
 public:
    BlobRegistry(Namespace* files, GrantTable* grants, const Occasion& when, pb::MutationResult* result)
        : files_(*files), grants_(*grants), when_(when), result_(result) {}

    // Only ChangeBlobs.written can fail. Without the bucket's directory, the chunks of open blocks are freed.
    Outcome apply(const pb::ChangeBlobs& request);

 private:
    using Extents = google::protobuf::RepeatedPtrField<pb::Extent>;

    void register_blob(const pb::StoredBlob& stored);
    Outcome write(const pb::StoredBlob& stored);
    bool has_seen(const pb::StoredBlob& stored) const;
    void add(const pb::StoredBlob& stored, Extents extents);
    void remove(const pb::ChangeBlobs& request);
    void open_blocks(const pb::ChangeBlobs& request);

    Namespace& files_;
    GrantTable& grants_;
    const Occasion& when_;
    pb::MutationResult* result_;
    uint64_t directory_ = 0;
};

uint64_t blob_directory_in(const Namespace& files, std::string_view table);  // 0: there is none.

// Completes the answer to a ChunksOfNode query: lists the open blocks, and protects the chunks that may belong to them.
void add_open_blocks(const GrantTable& grants, const pb::ChunksOfNode& query, pb::QueryResult* result);

}  // namespace sandstore

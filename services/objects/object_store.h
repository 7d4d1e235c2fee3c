// Objects as a gateway sees them, whichever ranges they are in. What is decided, the ranges decide
// (actors/objects/object_rows.h). Everything here throws Error when the cluster does not answer.
#pragma once

#include <set>
#include <utility>

#include "actors/objects/object_keys.h"
#include "runtime/task_owner.h"
#include "services/objects/blob_blocks.h"
#include "services/objects/blob_cache.h"
#include "services/objects/blob_locator.h"
#include "services/objects/bucket_quota.h"
#include "services/objects/buckets.h"
#include "services/objects/directory_store.h"
#include "services/objects/transfer.h"
#include "services/objects/write_memory.h"

namespace sandstore::s3 {

struct StoreOptions {
    uint64_t inline_bytes_max = 4096;  // Of content that stands in its row, and so in the memory of each replica;
    uint64_t inline_memory_bytes = uint64_t{256} << 20;    // beyond so many bytes of rows only the very smallest does.
    uint64_t transfer_memory_bytes = uint64_t{128} << 20;  // That the pieces of all long transfers share.
    uint64_t cache_bytes = uint64_t{64} << 20;
    uint64_t reclaim_delay_us = 600'000'000;  // Content that was replaced stays so long, for who is reading it.
    uint64_t abandon_delay_us = 900'000'000;  // A blob whose writer is not heard of for so long is given up.
    uint64_t day_us = 86'400'000'000;         // Of lifecycle rules.
};

// Makes all ranges of a bucket refuse the steps and the blocks of earlier epochs. Throws Error.
Task<> seal_ranges(Router& router, std::string table, uint64_t epoch);

class ObjectStore : public TaskOwner {
 public:
    using List = pb::ReadObjects::List;

    ObjectStore(World world, StoreOptions options)
        : TaskOwner("ObjectStore"),
          options_(options),
          router_(std::move(world)),
          buckets_(router_),
          quotas_(router_, buckets_),
          directories_(*this, router_),
          write_memory_(router_, options.transfer_memory_bytes),
          cache_(options.cache_bytes, router_.world().dispatcher.metrics()) {}

    const StoreOptions& options() const { return options_; }
    Router& router() { return router_; }
    Buckets& buckets() { return buckets_; }
    BucketQuotas& quotas() { return quotas_; }
    DirectoryStore& directories() { return directories_; }
    WriteMemory& write_memory() { return write_memory_; }
    BlobBlocks& blocks() { return blocks_; }
    BlobCache& cache() { return cache_; }
    BlobLocator& locator() { return locator_; }

    // Epoch, versioning and default retention are filled in, as the bucket has them now. Throws
    // InsufficientStorage if the step would exceed the bucket's quota.
    Task<pb::ObjectChanged> change(BucketPointer bucket, std::string key, pb::ChangeObject step);
    void change_later(BucketPointer bucket, std::string key, pb::ChangeObject step);  // Nobody hears how it ends.
    // Returns an id for the key's next version (ChangeObject.Put.version), or 0 if its range is below feature level 11.
    Task<uint64_t> name_version(BucketPointer bucket, std::string key);
    // Throws InsufficientStorage if an object or part of this size cannot fit the quota, before its body is stored.
    Task<> demand_room(BucketPointer bucket, std::string key, uint64_t bytes, bool is_part);

    // A directory bucket checks the file permissions of `caller` here, and elsewhere those of the pointer's request.
    Task<pb::ObjectsRead> get(const Bucket& bucket, std::string key, uint64_t version, bool with_data,
                              Reading* reading = nullptr, FileCaller caller = std::nullopt);
    // The same with a selection of the parts. The form above selects all with the data, and otherwise none.
    Task<pb::ObjectsRead> get(const Bucket& bucket, std::string key, pb::ReadObjects::Get wanted,
                              Reading* reading = nullptr, FileCaller caller = std::nullopt);
    // As they are at one moment; at least one key.
    Task<pb::ObjectsRead> get_all(const Bucket& bucket, const std::vector<std::string>& keys,
                                  Reading* reading = nullptr);
    Task<pb::ObjectsRead> parts(const Bucket& bucket, std::string key, uint64_t upload, uint32_t after, uint32_t limit);
    // From this row on (object_keys.h), over as many ranges as it takes: fewer than the limit only at the end.
    Task<pb::ObjectsRead> list(BucketPointer bucket, std::string from, List list, Reading* reading = nullptr);

    // The names of the buckets in which this gateway has changed an object since the last call, at most
    // kChangedBucketsMax of them. For the sweeper.
    static constexpr size_t kChangedBucketsMax = 10'000;
    std::set<std::string> take_changed_buckets() { return std::exchange(changed_buckets_, {}); }

    void repair_soon();  // A read has met a copy that is damaged or missing.

    // BucketNotEmpty while it has a version; uploads in progress are deleted with it. Its ranges are sealed before they
    // are looked into, and a writer who meets a seal changes the bucket's row to get past it: so either that fails, or
    // the deletion does. A directory bucket's files stay.
    Task<> delete_bucket(BucketPointer bucket);

    // How much of a new object may stand in its row.
    uint64_t inline_bytes_max(const BucketPointer& bucket, const std::string& key);

 private:
    friend class Transfer;

    Task<pb::ObjectsRead> read(std::string table, pb::ReadObjects question, Reading* reading = nullptr);
    Task<> demand_same_rows(std::string table, pb::KeyRange rows);
    Task<pb::ObjectChanged> send(const Bucket& bucket, const pb::ChangeObject& step);
    Task<pb::ObjectChanged> send_within_quota(BucketPointer bucket, const pb::ChangeObject& step);
    Task<> demand_empty(BucketPointer bucket);

    const StoreOptions options_;
    Router router_;
    Buckets buckets_;
    BucketQuotas quotas_;
    DirectoryStore directories_;
    WriteMemory write_memory_;
    BlobCache cache_;
    BlobLocator locator_{router_};
    std::set<std::string> changed_buckets_;
    uint64_t next_repair_us_ = 0;
    size_t transfers_ = 0;
    uint64_t read_buffer_bytes_ = 0;  // What they hold of StoreOptions::transfer_memory_bytes.
    size_t fetching_bytes_ = 0;       // Of their pieces that the cluster has yet to deliver.
    uint64_t puts_ = 0;
    BlobBlocks blocks_{*this};
    Errands errands_;
};

}  // namespace sandstore::s3

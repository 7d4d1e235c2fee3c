// Which buckets there are, and their settings: the rows of one table. Each has a table for its objects, and a
// directory for their blobs.
//
// A gateway believes what it has read for kFreshUs, and a change is acknowledged when more than that has passed: so it
// holds at the next request on every node, as with identities (services/access/directory_cache.h). A bucket in use is
// read again when half of that time is over, so that its requests need not all stop and ask.
//
// Between distant nodes a read takes longer than kFreshUs. A gateway then records a longer time in the bucket's row,
// which every later change waits out, and keeps the buckets that it has used lately fresh.
#pragma once

#include <memory>
#include <optional>

#include "messages/buckets.pb.h"
#include "services/objects/bucket_pointer.h"
#include "services/objects/router.h"
#include "services/policy/policy.h"

namespace sandstore::s3 {

// As it was at one moment.
struct Bucket {
    pb::Bucket settings;
    uint64_t version = 0;  // Of its row.
    std::optional<Policy> policy;

    bool is_directory() const { return settings.has_directory(); }  // See directory_store.h.
    uint64_t fresh_us() const;                                      // How long its settings and quota are cached.
    uint64_t known_everywhere_us() const { return fresh_us() + fresh_us() / 10; }
    std::string table() const;
    std::string_view document(const std::string& name) const;  // Empty: it has none.
};

class Buckets {
 public:
    static constexpr uint64_t kFreshUs = 200'000;
    static constexpr uint64_t kKeptFreshUs = 600'000'000;  // After the last request, between distant nodes.

    explicit Buckets(Router& router) : router_(router) {}

    Task<BucketPointer> find(std::string name, Reading* reading = nullptr);  // Or NoSuchBucket,
    Task<BucketPointer> renew(BucketPointer bucket);  // here also when another one has its name by now.
    Task<std::vector<BucketPointer>> list(Reading* reading = nullptr);  // By name; deleted ones too.
    // The same for at most `limit` names with this prefix that sort after `after`. Empty: there are no more.
    Task<std::vector<BucketPointer>> list_page(std::string prefix, std::string after, uint32_t limit, Reading* reading);

    // Null when it was made; else the one that has the name.
    Task<BucketPointer> create(pb::Bucket settings);
    // `edit` may throw, and is called again when somebody else was faster.
    Task<> change(BucketPointer bucket, std::function<void(pb::Bucket*)> edit);

    // --- Steps of a deletion (ObjectStore::delete_bucket)
    Task<BucketPointer> reread(BucketPointer bucket);                      // As renew(), but as it is now.
    Task<bool> replace(const Bucket& before, const pb::Bucket& settings);  // False: it has changed since.
    // Takes away what is left of one that is marked as deleted, if there is such a one. Anybody may, and again.
    Task<> bury(std::string name);

    Task<bool> are_being_restored();  // From a backup: rows and files are still missing.

 private:
    struct Known {
        BucketPointer bucket;
        uint64_t asked_us = 0;
        bool is_read_ahead = false;  // Since then.
    };

    Task<BucketPointer> read(std::string name, Reading* reading = nullptr);  // Null: there is no row.
    Task<> read_ahead(std::string name);
    Task<> keep_fresh(std::string name);
    Task<uint64_t> longer_cache_us(uint64_t current_us);
    Task<pb::RowsRead> read_rows(std::string from, std::string to, Reading* reading = nullptr, uint32_t limit = 0);
    Task<bool> swap_row(std::string key, uint64_t version, std::string value);  // No value: it is removed.
    Task<> make_places(const Bucket& bucket);
    Task<> remove_places(const Bucket& bucket);

    Router& router_;
    std::map<std::string, Known> known_;
    std::map<std::string, uint64_t> kept_fresh_;  // When each was last used.
    Errands errands_;
};

}  // namespace sandstore::s3

// The parts of restoring a bucket that differ from restoring a table: its record in the table of buckets, which makes
// it visible and holds its settings, and the directory of its objects' content.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "apps/backup/scratch.h"
#include "client/client.h"
#include "messages/backup.pb.h"
#include "messages/buckets.pb.h"

namespace sandstore {

// --- Settings

// Disables all lifecycle rules, in the parsed settings and in the XML document. Returns how many were enabled.
int disable_lifecycle(pb::Bucket* bucket);

// Renames the bucket, and the resources in its policy. Fails with EINVAL if the policy is not valid JSON.
ClientStatus rename_bucket(const std::string& name, pb::Bucket* bucket);

// Gives the bucket MinIO's dialect if its blob directory, which must exist, is marked so.
ClientStatus recover_dialect(Client& client, const std::string& directory, pb::Bucket* bucket);

// --- Records

struct BucketRecord {
    pb::Bucket settings;
    uint64_t version = 0;  // Of its row.
};

// The buckets of the cluster by name, including those whose deletion is in progress.
ClientStatus read_bucket_records(Client& client, std::map<std::string, BucketRecord>* records);

// The options of `client`, for one that may change the tables and content of buckets. A restore's files stay subject
// to the cluster's guard.
ClientOptions unguarded_options(const Client& client);

// Removes a bucket's table and directory, if they exist.
ClientStatus remove_bucket_storage(const Client& client, const std::string& table);

// Completes the deletion of a bucket that is marked as deleted, as the S3 gateways do in the background.
ClientStatus remove_deleted_bucket(Client& client, const BucketRecord& record);

// Makes the bucket visible, if its row has `version` (0: there is none). Otherwise fails with EEXIST.
ClientStatus publish_bucket(Client& client, const pb::Bucket& settings, uint64_t version);

// Waits until every gateway uses the records that were published before the call. Until then one may allow, from its
// cache, what the new settings forbid. That also holds for a new record, if the bucket's last one was lost.
void await_bucket_caches(Client& client);

// --- Content

// Creates /.objects, or a directory in it, as the gateways require it. A directory that is in use stays as it is.
ClientStatus make_blob_directory(Client& client, const std::string& path);

// Removes the objects and uploaded parts that name one of `blobs` (hexadecimal), unless the cluster has that blob, and
// prints each. In a bucket with versions a delete marker takes the place of the version, so that an older one does not
// become current unnoticed. Null `blobs` stands for all.
ClientStatus remove_lost_objects(Client& client, const pb::Bucket& settings, const std::set<std::string>* blobs);

// Selects the content of some buckets from the entries of a backup.
class BlobSelector {
 public:
    // `names` maps directory names below /.objects to the names under which they are restored.
    explicit BlobSelector(std::map<std::string, std::string> names) : names_(std::move(names)) {}

    // Call with every entry in the backup's order; a new pass starts with the root. Returns whether the entry is
    // selected. The selected directories become children of the root, and get the replication factor and erasure
    // coding that they inherited. Fails with EINVAL for a hard link to a file that is not selected.
    Result<bool> select(pb::BackupEntry* entry);

 private:
    void inherit_settings(pb::BackupEntry* entry) const;

    const std::map<std::string, std::string> names_;
    uint64_t root_ = 0;
    pb::BackupEntry above_;          // The root, then /.objects with what it inherits.
    ScratchMap<uint64_t> selected_;  // Directories, and files with several names.
};

}  // namespace sandstore

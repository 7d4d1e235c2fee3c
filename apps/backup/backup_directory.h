// A directory that holds backups of one cluster (docs/reference/formats.md): the manifests, and the chunks that they
// share. It is local or in a bucket; see apps/common/backup_storage.h for the failures that throw.
//
//   sandstore-backup.json             which cluster's, and the format; locked while somebody works here
//   unfinished                        a backup was begun and has not ended: its chunks may not be durable
//   backups/<id>.manifest             one for each complete backup
//   chunks/<2 digits>/<term>-<number>-<allocated_at_us>.chunk
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "apps/backup/manifest.h"
#include "apps/common/backup_cipher.h"
#include "apps/common/backup_services.h"
#include "messages/backup.pb.h"
#include "runtime/payload.h"

namespace sandstore {

class BackupDirectory {
 public:
    enum class Use { kRead, kWrite };
    // Null: not usable, and why. kWrite locks it against other writers; with `cluster_id` it is made when it is not
    // there, and must be that cluster's when it is. It is encrypted when this program has a key, and only then.
    static std::unique_ptr<BackupDirectory> open(const std::string& path, Use use, const std::string& cluster_id,
                                                 std::string* error, const BackupOrigin* origin = nullptr);
    BackupDirectory(const BackupDirectory&) = delete;
    BackupDirectory& operator=(const BackupDirectory&) = delete;

    const std::string& path() const { return path_; }
    const std::string& cluster_id() const { return cluster_id_; }
    bool is_encrypted() const { return cipher_ != nullptr; }

    // --- Backups
    std::vector<std::string> backup_ids() const;  // Complete ones, oldest first.
    // The directory must outlive the reader and the writer. Null: `error` says why.
    std::unique_ptr<ManifestReader> read_manifest(const std::string& backup_id, std::string* error) const;
    ManifestWriter write_manifest(const std::string& backup_id) const;
    int remove_manifest(const std::string& backup_id);  // Durable after sync().
    std::string new_backup_id(uint64_t wall_us) const;
    int begin();   // Marks the directory as unfinished. 0 or an errno.
    int sync();    // Makes all chunks durable.
    int finish();  // A complete backup: the mark is taken away.
    bool was_unfinished() const { return was_unfinished_; }
    bool may_have_torn_chunks() const { return was_unfinished_ && storage_->can_tear_writes(); }

    // --- Chunks
    std::string chunk_path(const pb::BackupChunk& chunk) const;
    // Fills in the checksum of one that is there and whole, as far as its header and length say; with `read_all` its
    // bytes are checked too. Empty: it is; otherwise what is wrong, kMissing when there is none.
    static constexpr const char* kMissing = "the chunk is missing";
    std::string check_chunk(pb::BackupChunk* chunk, bool read_all) const;
    int write_chunk(pb::BackupChunk* chunk, const Payload& bytes);  // Fills in the checksum.
    // The bytes, verified against the manifest's checksum too. False: `problem` says why.
    bool read_chunk(const pb::BackupChunk& chunk, std::string* bytes, std::string* problem) const;
    void check_ahead(const pb::BackupChunk& chunk) const;  // Announces a check_chunk().
    void read_ahead(const pb::BackupChunk& chunk) const;   // Announces a read_chunk().
    // Removes every chunk that no manifest names. False: a manifest cannot be read, and nothing was removed.
    bool collect_garbage(uint64_t* removed, uint64_t* removed_bytes, std::string* error);

 private:
    BackupDirectory() = default;
    std::string initialize(const std::string& cluster_id, std::string* description);
    uint64_t stored_bytes(const pb::BackupChunk& chunk) const;
    std::string unlock(std::string sealed_key);
    size_t added_bytes() const {
        return cipher_ ? BackupCipher::kAddedBytes : 0;
    }  // To a chunk's header, and its bytes.
    std::string read_header(std::string_view begin, pb::BackupChunk* chunk) const;

    std::string path_;
    std::string cluster_id_;
    std::shared_ptr<const BackupCipher> cipher_;
    std::unique_ptr<BackupStorage> storage_;
    bool was_unfinished_ = false;
};

}  // namespace sandstore

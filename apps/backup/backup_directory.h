// A directory that holds backups of one cluster (docs/reference/formats.md): the manifests, and the chunks that they
// share. It is local or in a bucket; see apps/common/backup_storage.h for the failures that throw.
//
//   sandstore-backup.json             which cluster's, and the format; locked while somebody works here
//   sandstore-backup.copy             the same, with a checksum
//   unfinished                        a backup was begun and has not ended: its chunks may not be durable
//   backups/<id>.manifest and .copy   for each complete backup
//   backups/<name>.damage             damage_notes.h
//   backups/origins and others        lineage_notes.h
//   chunks/, packs/, index/           stored_chunks.h
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "apps/backup/chunk_saver.h"
#include "apps/backup/lineage_notes.h"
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
    // there, and must be that cluster's when it is, unless there is an `origin`: then LineageGuard decides.
    // It is encrypted when this program has a key, and only then.
    static std::unique_ptr<BackupDirectory> open(const std::string& path, Use use, const std::string& cluster_id,
                                                 std::string* error, const BackupOrigin* origin = nullptr);
    static std::unique_ptr<BackupDirectory> open(std::unique_ptr<BackupStorage> files, const std::string& path, Use use,
                                                 const std::string& cluster_id, std::string* error,
                                                 const BackupOrigin* origin = nullptr);
    BackupDirectory(const BackupDirectory&) = delete;
    BackupDirectory& operator=(const BackupDirectory&) = delete;

    const std::string& path() const { return path_; }
    const std::string& cluster_id() const { return cluster_id_; }
    bool is_encrypted() const { return cipher_ != nullptr; }

    // --- Backups
    std::vector<std::string> backup_ids() const;  // Those that were complete when it was opened, oldest first.
    // If so, its writer's clock or this machine's is wrong, and the ID does not tell which backup is newer.
    bool is_from_the_future(const std::string& backup_id) const;
    // The directory must outlive the reader and the writer. Null: `error` says why.
    std::unique_ptr<ManifestReader> read_manifest(const std::string& backup_id, std::string* error) const;
    std::unique_ptr<BackupContents> salvage_manifest(const std::string& backup_id) const;
    RecordFileWriter write_manifest(const std::string& backup_id) const;
    int remove_manifest(const std::string& backup_id);  // Durable after sync().
    std::string new_backup_id(uint64_t wall_us) const;
    int begin();   // Marks the directory as unfinished. 0 or an errno.
    int sync();    // Makes removals durable.
    int finish();  // A complete backup: the mark is taken away.
    bool was_unfinished() const { return was_unfinished_; }
    LineageNotes& lineage_notes() const { return *lineage_notes_; }

    // --- Damage
    const std::string& description_problem() const { return description_problem_; }  // Opening with kWrite repairs it.
    // For a manifest with two copies that has been read to its end: checks each copy, notes the damage, and returns it
    // in words.
    std::vector<std::string> check_copies(const std::string& backup_id);
    // Rewrites the manifests with a noted damage from their intact records. Throws std::runtime_error.
    void repair_manifests();
    // Stores the damage that a reader has found, or prints why it cannot.
    void record_damage();

    // --- Chunks
    StoredChunks& chunks() const { return *chunks_; }
    // Removes every chunk that no manifest names. False: a manifest cannot be read, and nothing was removed.
    bool collect_garbage(uint64_t* removed, uint64_t* removed_bytes, std::string* error);

 private:
    BackupDirectory() = default;
    void list_backups();
    std::string find_description(const std::string& cluster_id, std::string* description);
    std::string initialize(const std::string& cluster_id, std::string* description);
    std::string unlock(std::string sealed_key);
    std::string lock(const std::string& description);

    std::string path_;
    std::string cluster_id_;
    std::shared_ptr<const BackupCipher> cipher_;
    std::unique_ptr<BackupStorage> storage_;
    std::unique_ptr<DamageNotes> damage_;
    std::unique_ptr<LineageNotes> lineage_notes_;
    std::unique_ptr<StoredChunks> chunks_;
    std::set<std::string> manifest_files_;
    std::string description_problem_;
    bool has_description_ = true;
    bool has_description_copy_ = false;
    bool was_unfinished_ = false;
};

}  // namespace sandstore

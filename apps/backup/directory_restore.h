// Feeds one backup of a directory to a RestoreJob. Damage costs only the files, rows and documents that it touches.
// Each loss is printed, and the rest is restored.
#pragma once

#include <deque>
#include <set>

#include "apps/backup/backup_directory.h"
#include "apps/backup/chunk_queue.h"
#include "apps/backup/path_selector.h"
#include "apps/backup/restore_job.h"

namespace sandstore {

// The functions return false if the restore cannot continue, and error() then says why.
class DirectoryRestore {
 public:
    // With `keeps_partial_files`, a damaged file is restored with holes. The directory and `path`, which may be null,
    // must outlive this object.
    DirectoryRestore(BackupDirectory& directory, std::string id, PathSelector* path, bool keeps_partial_files)
        : directory_(directory), id_(std::move(id)), path_(path), keeps_partial_files_(keeps_partial_files) {}

    bool open();                                                // Reads the whole manifest, before anything is written.
    const pb::BackupHeader& header() const { return header_; }  // After stage(), it counts the restored files.
    const pb::BackupEntry& root() const { return root_; }
    std::vector<std::string> table_names() const;

    bool stage(RestoreJob& job);  // Everything between the job's plan() and finish().
    bool has_losses() const { return has_losses_; }
    const std::string& error() const { return error_; }

 private:
    struct Selected {
        pb::BackupEntry entry;
        uint64_t same_as = 0;  // The inode of an earlier file with which it shared all its chunks.
    };

    bool rewind();
    bool next_entry(pb::BackupEntry* entry);
    bool scan();
    bool select(RestoreJob& job, pb::BackupEntry* entry);
    Payload take_chunk(ChunkQueue& queue);
    void report_loss(const std::string& what);
    ClientStatus restore_table(const pb::BackupEntry& table, RestoreJob& job, ChunkQueue& queue);
    bool restore_tables(RestoreJob& job);
    void read_file(const pb::BackupEntry& entry, ChunkQueue& queue, TreeWriter* writer);
    bool read_files(RestoreJob& job, RestoreTarget* target);
    bool settle_files(RestoreJob& job, RestoreTarget* target);

    BackupDirectory& directory_;
    const std::string id_;
    PathSelector* const path_;
    const bool keeps_partial_files_;
    bool is_salvaged_ = false;
    std::unique_ptr<BackupContents> contents_;
    BackupChunks chunks_;
    pb::BackupHeader header_;
    pb::BackupEntry root_;
    std::optional<pb::Coding> dropped_coding_;   // From the root; see drop_default_coding().
    ScratchMap<uint64_t, uint64_t> lost_bytes_;  // By inode.
    std::set<std::string> reported_;
    std::function<void(uint64_t)> on_progress_;
    bool has_losses_ = false;
    std::string error_;
};

}  // namespace sandstore

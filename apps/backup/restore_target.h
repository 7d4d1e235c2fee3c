// Where a restore writes: a directory beside the final place, which appears there when everything in it is complete and
// has been compared. Running an interrupted restore again goes on with that directory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "apps/backup/namespace_export.h"
#include "apps/backup/tree_comparer.h"
#include "apps/backup/tree_writer.h"
#include "client/client.h"

namespace sandstore {

class RestoreTarget {
 public:
    // `into`: a directory that does not exist yet or is empty; "/": the root, which must have no user's files.
    RestoreTarget(Client& client, std::string into, std::string backup_id);
    // For the directories of some buckets, which join those in /.objects. `tag` identifies the restore.
    static std::unique_ptr<RestoreTarget> for_buckets(Client& client, const std::string& tag);
    // For one file, which is staged in a directory under the last name of `path`, and then becomes `path`.
    static std::unique_ptr<RestoreTarget> for_file(Client& client, const std::string& path, const std::string& tag);

    // Refuses a place that is not empty, and writes nothing. False: see error().
    bool check();
    bool prepare();  // After check().
    // Everything was restored before, and only the last step is missing.
    bool only_to_be_moved() const { return moving_; }

    // Each entry of the backup in its order. add() gives true when the file's bytes are wanted: they go to writer(),
    // then end_file() of it. A file with `same_as` becomes a clone of that earlier inode instead.
    bool add(const pb::BackupEntry& entry, uint64_t same_as = 0);
    TreeWriter& writer() { return *writer_; }
    bool finish_writing();
    void abandon();  // What was written is of no use: away with it, unless an earlier run began it.

    // Once more each entry in its order, compared with what is in the cluster now; then what is there besides.
    bool begin_comparing();
    bool compare(const pb::BackupEntry& entry);                               // False: different, see error().
    void pass_over(const pb::BackupEntry& entry) { comparer_->find(entry); }  // Instead, if it is known to differ.
    bool end_comparing();
    // Records that damage has cost files, for a later run that finds only_to_be_moved().
    bool note_losses();
    bool has_losses();

    // Removes an entry that has been compared, because its bytes have turned out to be invalid.
    bool discard(const pb::BackupEntry& entry) { return remove_existing(entry, 0); }

    // Puts it into its place. Until finish(), which gives the root its attributes, a new run finds only_to_be_moved().
    bool move_into_place(const pb::BackupEntry& root);
    bool finish(const pb::BackupEntry& root);

    const std::string& error() const { return error_; }
    uint64_t kept_files() const { return kept_files_; }  // That an earlier run had restored.

 private:
    bool fail(std::string_view what);
    bool check_empty();
    bool check_absent();
    bool move_file();
    bool learn_existing();
    bool remove_existing(const pb::BackupEntry& entry, uint64_t inode);
    bool set_root_attributes(const pb::BackupEntry& root, const std::string& path);
    bool merge(const std::string& from, const std::string& to);
    bool merge_settings(const std::string& from, const pb::Attributes& staged, const std::string& to);

    Client& client_;
    const std::string into_;
    std::string work_;  // Where it is written,
    std::string done_;  // and, below the root, its name from when it is complete.
    uint64_t work_inode_ = 0;
    bool is_for_buckets_ = false;
    bool is_for_file_ = false;
    bool moving_ = false;
    bool made_work_ = false;  // By this run: nobody else has anything in it.
    std::unique_ptr<TreeWriter> writer_;
    std::unique_ptr<ExportedNamespace> existing_;
    std::unique_ptr<TreeComparer> comparer_;
    uint64_t compared_inode_ = 0;
    uint64_t kept_files_ = 0;
    ScratchMap<uint64_t> replaced_inodes_;  // Incomplete files of an earlier run that have hard links.
    std::string error_;
};

}  // namespace sandstore

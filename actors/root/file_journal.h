// The change journal of directories. A file that a mount writes gets one record: when the mount reports its close,
// after kQuietUs without a write, or kUnclosedMaxUs after its first write. One is made for each use.
//
// A small directory that comes or goes gets a record for each of its files. A large one gets a single record, which the
// reader expands (services/feed/file_records.h).
#pragma once

#include "actors/fs/namespace.h"

namespace sandstore {

class FileJournal {
 public:
    static constexpr uint64_t kQuietUs = 30'000'000;
    static constexpr uint64_t kUnclosedMaxUs = 300'000'000;

    explicit FileJournal(Namespace* files) : files_(*files), store_(files->journal_) {}

    // ENXIO for a subscription of a directory that is gone or cannot be served.
    Outcome change(const pb::ChangeJournal& request, pb::JournalPage* page);
    // Unclosed files that are too many to examine count as one, with their earliest possible time. A query for
    // open files with the limit 0 also gets up to 1,024 of them as records: the size, the first unrecorded write's
    // time, and the inode in `tree`.
    static void read(const Namespace& files, const pb::ReadJournal& query, pb::JournalPage* page);
    // EBUSY if the mutation would remove a guarded directory (actors/directory_bucket/source_guard.h).
    Outcome check_guards(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);

    // Precedes an operation, so that record() can tell replication of a new mode, owner, ACL or modification time.
    void note_ownership(const pb::Mutation& mutation, const Occasion& when);
    // Records what an operation has done, which may be something even if it has failed. `result` is null then.
    void record(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);
    void record_quiet_files();
    static uint64_t due_us(const Namespace& files);  // Of that, by the cluster's clock. 0: never.

 private:
    using Names = std::vector<std::string>;  // Of subscriptions.

    void record_events(const std::vector<FileEvent>& events, bool awaits_close, bool skips_trees);
    void record_attributes(const pb::Mutation& mutation, const pb::MutationResult& result);
    uint64_t ownership_target(const pb::Mutation& mutation) const;
    void record_ownership();
    void record_file(uint64_t inode, pb::JournalRecord::Kind kind);
    void record_tree(const FileEvent& event, pb::JournalRecord record);
    void record_files_in(const FileEvent& event, const pb::JournalRecord& record, const Names& readers,
                         bool has_own_record);
    Names readers_of(const FileEvent& event) const;
    void append(const FileEvent& event, pb::JournalRecord record, const Names& readers);
    static bool may_be_below(const Namespace& files, uint64_t file, uint64_t top, size_t* steps);
    bool is_unclosed(uint64_t inode) const;
    void await_close(uint64_t inode);
    void finish(uint64_t inode);

    Namespace& files_;
    JournalStore& store_;
    pb::ChangeOrigin origin_;
    uint64_t time_us_ = 0;
    uint64_t noted_inode_ = 0;  // Of note_ownership(). 0: none.
    std::string noted_ownership_;
};

}  // namespace sandstore

// The manifest of one backup (docs/reference/formats.md): which chunks it needs and the whole namespace, in records
// with checksums. Written beside and renamed when it is whole; what is read may be anything, and is checked.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "apps/backup/record_file.h"
#include "apps/backup/scratch.h"

namespace sandstore {

inline constexpr uint32_t kBackupFormat = 1;
inline constexpr uint32_t kBackupFormatWithTables = 2;  // Behind the header come the tables.
inline constexpr uint32_t kBackupFormatWithSearch = 3;  // Some of the tables hold search (apps/common/search_tools.h).
inline constexpr uint32_t kBackupFormatWithPacks =
    4;  // Chunks may be in packs, and the manifest has a copy. No stream has it.
constexpr bool is_known_format(uint64_t format) {
    return format >= kBackupFormat && format <= kBackupFormatWithSearch;
}

using BackupChunks = ScratchList<pb::BackupChunk>;

// One pass over a backup: read_chunks(), then next() until it returns false.
class BackupContents {
 public:
    virtual ~BackupContents() = default;

    const pb::BackupHeader& header() const { return header_; }
    // Each is an entry whose size is the number of its rows; its extents, one for each chunk, have them as
    // pb::RowsRead.
    const std::vector<pb::BackupEntry>& tables() const { return tables_; }
    // All the chunks; to be called first. False: damaged, see problem().
    virtual bool read_chunks(BackupChunks* chunks) = 0;
    // The next entry. False: at the end, or damaged when there is a problem().
    virtual bool next(pb::BackupEntry* entry) = 0;
    virtual std::string path_of(const pb::BackupEntry& entry) const = 0;  // Of an entry that next() has given.
    const std::string& problem() const { return problem_; }

 protected:
    pb::BackupHeader header_;
    std::vector<pb::BackupEntry> tables_;
    std::string problem_;
};

// What a manifest's namespace must satisfy, entry by entry in its order; gives a sentence when it does not.
class EntryChecker {
 public:
    explicit EntryChecker(const BackupChunks& chunks) : chunks_(chunks) {}

    std::string check(const pb::BackupEntry& entry);
    std::string finish(const pb::BackupHeader& header) const;  // After the last one.
    // "/a/b" of an entry that has been checked or is about to be.
    std::string path_of(const pb::BackupEntry& entry) const;
    bool has_directory(uint64_t inode) const { return directories_.contains(inode); }

 private:
    const BackupChunks& chunks_;
    ScratchMap<uint64_t, pb::BackupEntry> directories_;
    ScratchMap<uint64_t> linked_;  // Inodes that have other names.
    uint64_t directory_count_ = 0;
    uint64_t file_count_ = 0;
    uint64_t file_bytes_ = 0;
};

class ManifestReader final : public BackupContents {
 public:
    // Reads the header. Null: not usable, and why. `copy` names another file with the same content, if there is one.
    static std::unique_ptr<ManifestReader> open(BackupStorage& storage, const std::string& name, std::string* error,
                                                const BackupCipher* cipher = nullptr, const std::string& copy = "");

    bool read_chunks(BackupChunks* chunks) override;
    bool next(pb::BackupEntry* entry) override;
    std::string path_of(const pb::BackupEntry& entry) const override { return checker_->path_of(entry); }

 private:
    explicit ManifestReader(RecordFileReader file) : file_(std::move(file)) {}

    bool read_record(pb::BackupRecord* record);
    bool fail(std::string_view what);
    bool read_tables();
    std::string problem_with_tables(const BackupChunks& chunks) const;

    std::string path_;
    RecordFileReader file_;
    pb::BackupRecord ahead_;  // Read, and not given away yet.
    bool is_ahead_ = false;   // Before the chunks, too.
    std::unique_ptr<EntryChecker> checker_;
    bool done_ = false;
};

}  // namespace sandstore

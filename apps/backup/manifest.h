// The manifest of one backup (docs/reference/formats.md): which chunks it needs and the whole namespace, in records
// with checksums. Written beside and renamed when it is whole; what is read may be anything, and is checked.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "apps/backup/scratch.h"
#include "apps/common/backup_cipher.h"
#include "apps/common/backup_storage.h"
#include "messages/backup.pb.h"

namespace sandstore {

inline constexpr uint32_t kBackupFormat = 1;
inline constexpr uint32_t kBackupFormatWithTables = 2;  // Behind the header come the tables.
inline constexpr uint32_t kBackupFormatWithSearch = 3;  // Some of the tables hold search (apps/common/search_tools.h).
constexpr bool is_known_format(uint64_t format) {
    return format >= kBackupFormat && format <= kBackupFormatWithSearch;
}
inline constexpr char kManifestMagic[8] = {'S', 'A', 'N', 'D', 'B', 'K', 'U', 'P'};
inline constexpr uint64_t kManifestRecordBytesMax = 64ull << 20;

using BackupChunks = ScratchList<pb::BackupChunk>;

class ManifestWriter {
 public:
    // The file appears with finish(), durably. The storage and the cipher, here and in the reader, must outlive it.
    ManifestWriter(BackupStorage& storage, const std::string& name, const BackupCipher* cipher = nullptr);

    void add(const pb::BackupRecord& record);
    bool finish(std::string* error);  // False: nothing was written under the name.

 private:
    void write_out();

    std::string path_;
    const BackupCipher* cipher_ = nullptr;
    std::unique_ptr<BackupStorage::Upload> file_;
    std::string buffer_;
    uint64_t records_ = 0;
    int error_ = 0;
};

// What a manifest's namespace must satisfy, entry by entry in its order; gives a sentence when it does not.
class EntryChecker {
 public:
    explicit EntryChecker(const BackupChunks& chunks) : chunks_(chunks) {}

    std::string check(const pb::BackupEntry& entry);
    std::string finish(const pb::BackupHeader& header) const;  // After the last one.
    // "/a/b" of an entry that has been checked or is about to be.
    std::string path_of(const pb::BackupEntry& entry) const;

 private:
    const BackupChunks& chunks_;
    ScratchMap<uint64_t, pb::BackupEntry> directories_;
    ScratchMap<uint64_t> linked_;  // Inodes that have other names.
    uint64_t directory_count_ = 0;
    uint64_t file_count_ = 0;
    uint64_t file_bytes_ = 0;
};

class ManifestReader {
 public:
    // Reads the header. Null: not usable, and why.
    static std::unique_ptr<ManifestReader> open(BackupStorage& storage, const std::string& name, std::string* error,
                                                const BackupCipher* cipher = nullptr);

    const pb::BackupHeader& header() const { return header_; }
    // Each is an entry whose size is the number of its rows; its extents, one for each chunk, have them as
    // pb::RowsRead.
    const std::vector<pb::BackupEntry>& tables() const { return tables_; }
    // All the chunks; to be called first. False: damaged, see problem().
    bool read_chunks(BackupChunks* chunks);
    // The next entry. False: at the end, or damaged when there is a problem().
    bool next(pb::BackupEntry* entry);
    const std::string& problem() const { return problem_; }

 private:
    ManifestReader() = default;

    int read_block();
    bool read_bytes(char* out, size_t count);
    bool read_record(pb::BackupRecord* record);
    bool fail(std::string_view what);
    bool read_tables();
    std::string problem_with_tables(const BackupChunks& chunks) const;

    std::string path_;
    const BackupCipher* cipher_ = nullptr;
    BackupStorage* storage_ = nullptr;
    std::string name_;
    BackupStorage::Range block_;  // The last one that was read,
    size_t block_used_ = 0;       // how much of it has been consumed,
    uint64_t block_end_ = 0;      // and where it ends in the file.
    pb::BackupHeader header_;
    std::vector<pb::BackupEntry> tables_;
    pb::BackupRecord ahead_;  // Read, and not given away yet.
    bool is_ahead_ = false;   // Before the chunks, too.
    uint64_t bytes_left_ = 0;
    uint64_t records_ = 0;
    uint64_t offset_ = 0;
    std::string problem_;
    std::unique_ptr<EntryChecker> checker_;
    bool done_ = false;
};

}  // namespace sandstore

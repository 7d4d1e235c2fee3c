// Files of BackupRecords with checksums: manifests, index files, and the start of a pack (docs/reference/formats.md).
// A file can be stored under several names. Its records are then encrypted for the first one.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "apps/common/backup_cipher.h"
#include "apps/common/backup_storage.h"
#include "messages/backup.pb.h"

namespace sandstore {

inline constexpr char kManifestMagic[8] = {'S', 'A', 'N', 'D', 'B', 'K', 'U', 'P'};
inline constexpr uint64_t kManifestRecordBytesMax = 64ull << 20;

// Returns the bytes of the record with this number in the file `name`. Record 0 includes the magic.
std::string encode_backup_record(const pb::BackupRecord& record, std::string_view name, uint64_t number,
                                 const BackupCipher* cipher);

// The storage and the cipher, which may be null, must outlive a writer and a reader.
class RecordFileWriter {
 public:
    RecordFileWriter(BackupStorage& storage, const std::vector<std::string>& names,
                     const BackupCipher* cipher = nullptr);

    void add(const pb::BackupRecord& record);
    // Adds the trailer, and gives each copy its name, durably. On failure returns false and sets `error`.
    bool finish(std::string* error);

 private:
    void write_out();

    std::string path_;
    const BackupCipher* cipher_;
    std::vector<std::unique_ptr<BackupStorage::Upload>> copies_;
    std::string buffer_;
    uint64_t records_ = 0;
    int error_ = 0;
};

// Takes each record from any copy in which it is intact.
class RecordFileReader {
 public:
    // `first_name` is the first name under which the file was written, and `copies` are those to read.
    RecordFileReader(BackupStorage& storage, std::string first_name, const std::vector<std::string>& copies,
                     const BackupCipher* cipher);

    std::string next(pb::BackupRecord* record);  // Returns what is wrong, and then stays in place, or an empty string.
    // After next() has failed: reads the first intact record beyond the damage. Returns false if there is none.
    bool skip_damage(pb::BackupRecord* record);
    bool ends_with(const pb::BackupTrailer& last) const;  // Whether the record that was just read completes the file.
    // Passes all records before the trailer to `visit`. Returns what is wrong, or an empty string.
    std::string read_all(const std::function<void(const pb::BackupRecord&)>& visit);
    // Whether skip_damage() has just read the second record of the file.
    bool has_skipped_only_first() const { return has_skipped_only_first_; }
    bool is_missing() const;                     // Whether a read has found that no copy exists.
    uint64_t offset() const { return offset_; }  // Of the next record.

 private:
    struct Copy {
        std::string name;
        BackupStorage::Range block = {};
        uint64_t block_offset = 0;
        int error = 0;
    };

    std::string_view bytes_at(Copy* copy, uint64_t offset, uint64_t length);  // Empty unless all of them are there.
    const char* read_at(Copy* copy, uint64_t offset, uint64_t skipped_max, pb::BackupRecord* record);
    bool is_end_of_first(Copy* copy, uint64_t end);

    BackupStorage& storage_;
    const std::string first_name_;
    const BackupCipher* cipher_;
    std::vector<Copy> copies_;
    size_t current_ = 0;
    bool has_skipped_only_first_ = false;
    uint64_t offset_ = sizeof(kManifestMagic);
    uint64_t records_ = 0;
};

}  // namespace sandstore

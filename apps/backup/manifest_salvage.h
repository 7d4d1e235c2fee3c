// Reads what is left of a manifest with records that are damaged in every copy. Only a restore uses it.
//
// A lost entry is left out. The contents of a lost directory appear in /lost+found-INODE. A chunk whose record is lost,
// or whose position in the list is uncertain, becomes one that does not exist, so its files are reported like any
// others.
#pragma once

#include "apps/backup/manifest.h"

namespace sandstore {

class ManifestSalvage final : public BackupContents {
 public:
    ManifestSalvage(RecordFileReader file, const std::string& backup_id);

    // Fails if the format is unknown, or if nothing is left.
    bool read_chunks(BackupChunks* chunks) override;
    bool next(pb::BackupEntry* entry) override;
    std::string path_of(const pb::BackupEntry& entry) const override { return checker_->path_of(entry); }

 private:
    bool advance();  // Returns true if it has skipped damage. At the end, `ahead_` is a trailer.

    RecordFileReader file_;
    pb::BackupRecord ahead_;
    std::unique_ptr<EntryChecker> checker_;
};

}  // namespace sandstore

// `backup verify`: reads backups, prints what is damaged and which data that costs, and notes it for the next backup.
#pragma once

#include <json/value.h>
#include <set>

#include "apps/backup/backup_directory.h"

namespace sandstore {

// A part of the stored files, chosen by a hash of their names: `percent` of 100 slots, from slot `first` on.
struct VerifiedShare {
    static constexpr uint32_t kAll = 100;

    // Returns the share that follows the last one that was completed in `storage`. The first begins at a random slot.
    static VerifiedShare next_in(BackupStorage& storage, uint32_t percent);
    void complete_in(BackupStorage& storage) const;  // Prints a notice if it cannot write.
    bool has(std::string_view file) const;

    uint32_t first = 0;
    uint32_t percent = kAll;
};

class Verifier {
 public:
    // Chunks outside `share` are only checked for presence. The directory must outlive the verifier.
    Verifier(BackupDirectory& directory, VerifiedShare share) : directory_(directory), share_(share) {}

    // Returns false if something is damaged, or after an interrupt. Throws std::runtime_error if the storage fails.
    bool verify_all(const std::vector<std::string>& ids);

    bool has_losses() const { return has_losses_; }  // Damage for which there is no other copy.
    const Json::Value& problems() const { return problems_; }
    uint64_t bytes() const { return bytes_; }  // Of the chunks that were read.

 private:
    bool verify(const std::string& id);
    bool verify_shared_files();  // The description, the index, and the tables of the packs that were read.
    bool tell_loss(const std::string& id, const std::string& what);
    bool tell(const std::string& id, const std::string& what);
    void check_new_chunks(const std::string& id, const BackupChunks& chunks, uint64_t total_bytes);
    void report_losses(const std::string& id, const BackupChunks& chunks, ManifestReader& manifest);

    BackupDirectory& directory_;
    const VerifiedShare share_;
    // Backups share chunks, and each is read once. By the chunk's identity and checksum:
    ScratchMap<std::string> checked_;
    ScratchMap<std::string> damaged_;  // What is wrong.
    ScratchMap<std::string> lost_;
    bool has_damaged_chunks_ = false;
    bool has_losses_ = false;
    std::set<std::string> read_packs_;
    Json::Value problems_{Json::arrayValue};
    uint64_t bytes_ = 0;
};

}  // namespace sandstore

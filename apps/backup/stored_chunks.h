// Finds and reads the chunks of a backup directory. A chunk is in a file of its own or in a pack, and after a repair it
// can be in several packs. Damage is returned in words, and added to the notes. A storage that fails throws
// std::runtime_error.
#pragma once

#include <deque>
#include <optional>

#include "apps/backup/damage_notes.h"
#include "apps/backup/pack_index.h"

namespace sandstore {

class StoredChunks {
 public:
    struct Location {
        std::string file;
        uint64_t offset = 0;
        bool is_packed = false;
    };

    // The arguments must outlive this object. The cipher may be null.
    StoredChunks(BackupStorage& storage, const BackupCipher* cipher, DamageNotes& damage)
        : storage_(storage), cipher_(cipher), damage_(damage) {}

    BackupStorage& storage() const { return storage_; }
    DamageNotes& damage() const { return damage_; }
    BackupChunkFormat format() const { return BackupChunkFormat(cipher_); }
    // These two list and read when they are first called.
    PackIndex& index();
    ScratchMap<std::string, uint64_t>& own_files();  // Of chunks, with their lengths.

    std::vector<Location> locate(const pb::BackupChunk& chunk);  // At least one, and the most promising first.
    bool is_listed(const pb::BackupChunk& chunk);                // In a file that is long enough.
    bool is_in_doubt(const pb::BackupChunk& chunk);              // By the listing or the damage notes.
    // These return "FILE: PROBLEM", or an empty string. `bytes` is empty unless the data is intact, which it can be in
    // a damaged file. They read whole files: for many chunks use a ChunkQueue.
    std::string read(const pb::BackupChunk& chunk, Payload* bytes);
    std::string read_at(const Location& location, const pb::BackupChunk& chunk, Payload* bytes);
    std::string check_table(const PackIndex::Pack& pack);  // Its table of contents and its length.

 private:
    struct File {
        std::string name;
        int error = 0;
        Payload bytes;
    };

    const File& load(const std::string& name);

    BackupStorage& storage_;
    const BackupCipher* cipher_;
    DamageNotes& damage_;
    std::optional<PackIndex> index_;
    std::optional<ScratchMap<std::string, uint64_t>> own_files_;
    std::deque<File> recent_;
    std::set<std::string> vanished_;  // Packs that have made read() list again.
};

}  // namespace sandstore

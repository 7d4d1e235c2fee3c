// Which pack holds which chunk. Each pack begins with its table of contents, and the index files repeat those tables so
// that a few requests read them all. Either is enough. All functions throw std::runtime_error if the storage fails.
#pragma once

#include <deque>
#include <map>
#include <vector>

#include "apps/backup/chunk_format.h"
#include "apps/backup/record_file.h"
#include "apps/backup/scratch.h"

namespace sandstore {

class PackIndex {
 public:
    struct Pack {
        std::string file;
        uint64_t bytes = 0;           // As listed.
        uint64_t expected_bytes = 0;  // 0: its contents are not known.
        bool is_indexed = false;
        bool is_gone = false;
        bool is_new = false;      // This command has written it.
        bool is_leaving = false;  // It is to be deleted once its chunks are elsewhere.
    };
    struct Slot {
        const Pack* pack = nullptr;
        uint64_t offset = 0;
        uint32_t crc32c = 0;
    };

    // Lists the packs, and reads their tables. The storage and the cipher, which may be null, must outlive the index.
    PackIndex(BackupStorage& storage, const BackupCipher* cipher);

    std::deque<Pack>& packs() { return packs_; }
    std::vector<Slot> find(const pb::BackupChunk& chunk) const;
    pb::BackupPack contents_of(const Pack& pack) const { return contents_.find(pack.file).value_or(pb::BackupPack()); }
    std::optional<pb::BackupPack> read_contents(const std::string& file) const;  // From the pack. Nothing: damaged.
    const std::vector<std::string>& problems() const { return problems_; }       // One for each damaged index file.

    void write_pack(pb::BackupPack contents, const Payload& chunks);  // Durable after the storage's sync().
    // Call after sync(). Adds an index file for the packs that are in none, or with `may_merge` replaces all files if
    // they are many, damaged or outdated.
    void save(bool may_merge);

 private:
    size_t number_of(const std::string& file);
    Pack& learn(const pb::BackupPack& contents);

    BackupStorage& storage_;
    const BackupCipher* cipher_;
    std::deque<Pack> packs_;
    std::map<std::string, size_t> numbers_;
    ScratchMap<std::string, pb::BackupPack> contents_;
    ScratchMap<std::string> slots_;  // By identity_of(): for each, the pack's number, the offset and the checksum.
    std::vector<std::string> files_;
    std::vector<std::string> problems_;
};

}  // namespace sandstore

// Changes the chunks of a locked backup directory: adds them, replaces damaged ones, and deletes those that no backup
// needs. Chunks below kPackedBytesMax are collected in packs. A pack is never changed: what is still needed is copied
// to a new one, and the old one is deleted when that is durable. All functions throw std::runtime_error if the storage
// fails.
#pragma once

#include <map>

#include "apps/backup/manifest.h"
#include "apps/backup/stored_chunks.h"

namespace sandstore {

class ChunkSaver {
 public:
    static constexpr uint64_t kPackedBytesMax = uint64_t{1} << 20;

    struct Options {
        bool rereads = false;                   // Trust no stored chunk without reading it.
        bool was_interrupted = false;           // The last writer may not have synced its files.
        std::function<void()> between = [] {};  // Called often during long work.
        bool rescues_first = true;              // False leaves damaged packs to keep_only(), which frees space first.
    };
    struct Freed {
        uint64_t chunks = 0;
        uint64_t bytes = 0;
    };

    // Reads the packs that are in doubt. `stored` must outlive the saver.
    ChunkSaver(StoredChunks& stored, Options options);

    // Takes the checksums of a complete backup, which saves reuse() a request for each chunk in a file of its own.
    void learn(const BackupChunks& earlier);
    void expect(const pb::BackupChunk& chunk);  // Announces a reuse(), at most BackupStorage::kReadsAheadMax ahead.
    // Returns whether the chunk is stored and not known to be damaged. Both fill in the checksum.
    bool reuse(pb::BackupChunk* chunk);
    void add(pb::BackupChunk* chunk, const Payload& bytes);
    void sync();  // Makes all added chunks durable.

    // Call one of these last. Both sync, and delete the damaged packs whose chunks are all elsewhere now.
    void finish();
    Freed keep_only(const ScratchMap<std::string, pb::BackupChunk>& needed);  // By identity_of().

 private:
    using Pack = PackIndex::Pack;
    using IsNeeded = std::function<bool(const pb::BackupChunk&)>;

    bool is_sound(const Pack& pack) const;
    bool reuse_packed(pb::BackupChunk* chunk);
    bool reuse_own_file(pb::BackupChunk* chunk);
    void add_to_pack(const pb::BackupChunk& chunk, const Payload& bytes);
    void close_pack();
    void examine(const Pack& pack);
    void evacuate(Pack* pack, const IsNeeded& is_needed);
    void delete_evacuated(const IsNeeded& is_needed, Freed* freed);
    void save_index();
    void remove(const std::string& file);

    StoredChunks& stored_;
    PackIndex& index_;
    const Options options_;
    ScratchMap<std::string, uint64_t> checksums_;  // Of chunks in their own files that need no further check.
    pb::BackupPack open_contents_;
    std::string open_bytes_;
    std::map<std::string, uint32_t> open_checksums_;
    size_t closed_packs_ = 0;
};

}  // namespace sandstore

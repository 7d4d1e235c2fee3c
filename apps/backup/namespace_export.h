// What a backup needs of a running cluster: a hold on its chunks, and its whole namespace at one moment.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "apps/backup/exported_namespace.h"
#include "apps/backup/manifest.h"
#include "apps/salvage/damaged_pages.h"
#include "client/client.h"
#include "messages/backup.pb.h"

namespace sandstore {

// Keeps the chunks of a running cluster from disappearing, for as long as keep() is called now and then.
class HoldKeeper {
 public:
    static constexpr uint64_t kLifetimeUs = 10ull * 60 * 1'000'000;
    static constexpr uint64_t kNarrowEveryUs = 2'000'000;
    static constexpr uint64_t kRenewEveryUs = 60ull * 1'000'000;

    explicit HoldKeeper(Client& client) : client_(client) {}
    ~HoldKeeper();  // Released, if the cluster answers.
    HoldKeeper(const HoldKeeper&) = delete;
    HoldKeeper& operator=(const HoldKeeper&) = delete;

    ClientStatus take();
    // Prolongs it when it is time. A hold that has ended meanwhile is a failure: chunks may be gone.
    ClientStatus keep();
    // From now on keep() lets the cluster delete the unused chunks with higher ids, which were written later.
    void narrow(const ChunkKey& last_needed) { shared_->last_needed = last_needed; }
    // Keeps all chunks again until resume_narrowing(), so that the caller can look up newer files and include() them.
    void suspend_narrowing();
    void include(const pb::ChunkPlace& chunk);
    void resume_narrowing() { is_suspended_ = false; }
    bool is_renewing() const { return shared_->under_way; }  // That needs the client's event loop to run.
    bool is_narrowed() const { return shared_->last_needed.has_value() && !is_suspended_; }
    void release();

 private:
    struct Shared {
        bool under_way = false;
        uint64_t renewed_at_us = 0;
        ClientStatus lost;
        std::optional<ChunkKey> last_needed;
        uint64_t freed_before_index = 0;
    };

    Client& client_;
    uint64_t hold_id_ = 0;
    bool is_suspended_ = false;
    std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

// The whole state of the cluster's namespace, verified against its hash. If its only replica is damaged, the result is
// EIO, or with `on_loss` what is left of it.
ClientStatus export_namespace(Client& client, ExportedNamespace* exported, const OnLoss& on_loss = {});
// What is left of the root state in `pages`. Throws a ClientStatus if that is too little.
void salvage_namespace(DamagedPages& pages, ExportedNamespace* exported, const OnLoss& on_loss);

// A file as the running cluster described it after the export.
struct AddedFile {
    pb::Attributes attributes;
    std::vector<pb::Extent> extents;
};

// How a backup differs from the exported namespace.
struct WalkEdits {
    ScratchMap<uint64_t> omitted;  // Inodes. A directory is left out with everything below it.
    // By directory inode and name. Each replaces an exported entry of that name.
    std::map<std::pair<uint64_t, std::string>, AddedFile> added;
};

// A namespace as a backup tells of it: every directory before what is in it, names in byte order.
class NamespaceWalk {
 public:
    // Added files come last. `edits` may be null; otherwise it must outlive the walk and stay unchanged.
    explicit NamespaceWalk(
        const Namespace& files, const WalkEdits* edits = nullptr, std::function<void()> trim = [] {});
    NamespaceWalk(const ExportedNamespace& exported, const WalkEdits* edits)
        : NamespaceWalk(exported.state.files(), edits, [&exported] { exported.trim(); }) {}

    // False at the end. Extents name chunks by their number in chunks().
    bool next(pb::BackupEntry* entry);
    void restart();  // next() begins with the root again.

    // All the chunks that files use, in the order in which a restore needs them, without checksums.
    const BackupChunks& chunks() const { return chunks_; }
    pb::ChunkPlace place_of(size_t chunk) const;  // Without addresses.
    // Of content that stands in the namespace itself; nothing for a chunk of the nodes.
    std::optional<Payload> bytes_of(size_t chunk) const;
    uint64_t directories() const { return directories_; }
    uint64_t files() const { return file_count_; }
    uint64_t file_bytes() const { return file_bytes_; }
    uint64_t chunk_bytes() const { return chunk_bytes_; }
    // What the namespace has and no walk visits.
    uint64_t snapshots() const { return snapshots_; }
    uint64_t trash_entries() const { return trash_entries_; }

 private:
    struct Level {
        uint64_t directory = 0;
        std::string after;  // Names up to here are done.
    };

    // The next name below the root; false: that was the last one. Snapshots stand apart and are left out.
    bool step(uint64_t* inode, uint64_t* parent, std::string* name);
    void fill(uint64_t inode, uint64_t parent, const std::string& name, pb::BackupEntry* entry);
    void fill_posix(uint64_t id, pb::BackupEntry* entry) const;
    bool is_edited(uint64_t directory, const std::string& name, uint64_t inode) const;
    void count_apart(uint64_t directory);
    void add_chunk(const ChunkKey& key);
    void add_files();

    const Namespace& files_;
    const WalkEdits* edits_;
    std::function<void()> trim_;
    std::vector<pb::BackupEntry> added_entries_;
    size_t added_given_ = 0;
    std::map<size_t, const pb::Extent*> added_chunks_;  // By their number in chunks_.
    uint64_t snapshots_ = 0;
    uint64_t trash_entries_ = 0;
    BackupChunks chunks_;
    ScratchMap<std::string, uint64_t> chunk_numbers_;
    std::vector<Level> levels_;
    ScratchMap<uint64_t> linked_;  // Inodes with several names that came already.
    bool begun_ = false;
    uint64_t directories_ = 0;
    uint64_t file_count_ = 0;
    uint64_t file_bytes_ = 0;
    uint64_t chunk_bytes_ = 0;
};

// Where each node's chunks are to be had.
std::map<std::string, std::string> node_addresses(const pb::ClusterStatus& status);

}  // namespace sandstore

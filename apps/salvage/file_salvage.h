// Builds a consistent root state from one that has lost pages. A file keeps its path only if all of it is intact. Files
// and directories without a name, and the readable parts of files, go to /lost+found under their inode numbers. Locks,
// uploads in progress and open files without a name are dropped.
#pragma once

#include <set>

#include "actors/root/file_state.h"
#include "apps/salvage/damaged_pages.h"

namespace sandstore {

class FileSalvage {
 public:
    static constexpr const char* kAllIsLost =
        "the first page of the file metadata is lost; restore a backup into a new cluster";

    // `damaged` was opened from `pages`, and is of no use afterwards. `rebuilt` is new. `on_growth` may evict from it.
    FileSalvage(DamagedPages& pages, FileState* damaged, FileState* rebuilt, OnLoss on_loss,
                std::function<void()> on_growth);

    // Throws a ClientStatus if the list of tables or the identities are lost, without which a node must not start.
    void run();

 private:
    void end_step();
    void lose(const std::string& name, const std::string& reason);
    void copy_small_tables();
    void find_lost_settings();
    void copy_tree(uint64_t top, std::string path);
    bool copy_entry(uint64_t directory, const std::string& name, uint64_t id, const std::string& path);
    std::optional<Inode> directory_for(uint64_t id, uint64_t parent, std::string_view name) const;
    std::vector<FileExtent> readable_extents(const Inode& file) const;
    void add_inode(uint64_t id, Inode inode, const std::vector<FileExtent>& extents);
    void add_chunk(const ChunkKey& key);
    std::optional<ChunkFacts> chunk_facts(const ChunkKey& key) const;
    void add_name(uint64_t directory, const std::string& name, uint64_t id);
    void adopt(uint64_t id, Inode inode);
    void adopt_orphans();
    void forget_unused_chunks();
    bool is_kept(uint64_t id) const { return new_.inodes_.find(id) != nullptr; }

    DamagedPages& pages_;
    FileState& damaged_;
    FileState& rebuilt_;
    const Namespace& old_;
    Namespace& new_;
    const OnLoss on_loss_;
    const std::function<void()> on_growth_;
    std::set<uint64_t> lacking_attributes_;
    uint64_t steps_ = 0;
    bool has_losses_ = false;   // A loss has been reported. Until then, no name may be left out.
    bool has_orphans_ = false;  // An inode may have lost its name, and is looked for at the end.
    uint64_t lost_and_found_ = 0;
    std::string lost_and_found_name_ = "lost+found";
};

}  // namespace sandstore

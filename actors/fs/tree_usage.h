// What directories and all below them take, and may take. All of it follows from inodes, entries and attributes, so it
// is no part of the state: it is counted along with them, and anew from a snapshot. Copying it costs nothing
// (cow_map.h).
//
// Each name counts in the directory that has it. The bytes of a file with names in several directories count once, in
// the one of these that was made first: its home.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "actors/state/cow_map.h"

namespace sandstore {

struct TreeAmount {
    unsigned __int128 bytes = 0;  // Sum of the sizes of files and links, which may have holes: more than 64 bits.
    uint64_t names = 0;
    uint64_t snapshotted = 0;  // Directories that have snapshots.

    bool is_nothing() const { return names == 0 && snapshotted == 0; }
};

class TreeUsage {
 public:
    // Attributes of directories: decimal numbers.
    static constexpr std::string_view kBytesMax = "sandstore.quota.bytes";
    static constexpr std::string_view kInodesMax = "sandstore.quota.inodes";
    static constexpr size_t kDigitsMax = 18;

    TreeAmount below(uint64_t directory) const {
        const TreeAmount* amount = below_.find(directory);
        return amount == nullptr ? TreeAmount() : *amount;
    }
    void add(uint64_t directory, TreeAmount more);  // Less, when it has wrapped around.

    // What all the trash directories below hold. It is not part of below().
    TreeAmount trashed_below(uint64_t directory) const {
        const TreeAmount* amount = trashed_.find(directory);
        return amount == nullptr ? TreeAmount() : *amount;
    }
    void add_trashed(uint64_t directory, TreeAmount more);  // As add().

    // 0: there is no bound.
    TreeAmount bounds_of(uint64_t directory) const {
        const TreeAmount* bounds = bounds_.find(directory);
        return bounds == nullptr ? TreeAmount() : *bounds;
    }
    void set_bounds(uint64_t directory, TreeAmount bounds);
    bool has_bounds() const { return !bounds_.empty(); }

    void forget(uint64_t directory);  // It is gone.

    // --- Where the names of files with more than one are; of the others the inode says it.
    void add_name(uint64_t inode, uint64_t directory);
    void remove_name(uint64_t inode, uint64_t directory);
    struct Home {
        uint64_t directory = 0;  // 0: there is none.
        uint32_t names = 0;
    };
    Home first_home(uint64_t inode, uint64_t from = 0) const;  // That was made first, of those from `from` on.

    uint64_t memory_bytes() const {
        return below_.memory_bytes() + trashed_.memory_bytes() + bounds_.memory_bytes() + names_.memory_bytes();
    }
    void persist(auto& archive) { archive(below_, trashed_, bounds_, names_); }
    bool discard(size_t* nodes) {
        return below_.discard(nodes) && trashed_.discard(nodes) && bounds_.discard(nodes) && names_.discard(nodes);
    }

 private:
    struct Place {
        uint64_t inode = 0;
        uint64_t directory = 0;
        auto operator<=>(const Place&) const = default;
    };

    CowMap<uint64_t, TreeAmount> below_;    // By directory, without those that are empty.
    CowMap<uint64_t, TreeAmount> trashed_;  // Likewise.
    CowMap<uint64_t, TreeAmount> bounds_;   // By directory.
    CowMap<Place, uint32_t> names_;
};

}  // namespace sandstore

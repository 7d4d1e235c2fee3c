// The names, listings and attributes that a mount has read leases on. The caller decides whether the leases still last.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "actors/mount/recent_changes.h"
#include "messages/fs.pb.h"

namespace sandstore {

class LeaseCache {
 public:
    static constexpr uint64_t kMissing = 0;
    static constexpr uint64_t kUnknown = UINT64_MAX;

    struct Inode {
        pb::Attributes attributes;
        bool has_old_times = false;  // And size: the mount itself has changed the names in this directory since.
    };

    uint64_t find(const EntryName& name) const;  // An inode, kMissing or kUnknown.
    const Inode* find(uint64_t inode) const;     // Null: unknown. The pointer is valid until the next change.
    // Fills in the entries after a name, without their attributes. Returns false if the listing is not known.
    bool list(const pb::ListDirectory& query, pb::QueryResult* result) const;
    size_t size() const { return name_count_ + inodes_.size(); }

    void set(const pb::Attributes& attributes) { inodes_[attributes.inode()] = {attributes, false}; }
    // kMissing needs the lease on the listing. With kUnknown the name may exist, so the listing is incomplete.
    void set(const EntryName& name, uint64_t inode);
    void add_listing_lease(uint64_t directory) { directories_[directory].is_leased = true; }
    // Call before set() for each entry of a page. `last`: its last name; nothing if the listing ends with the page.
    void begin_page(uint64_t directory, const std::string& after, const std::optional<std::string>& last);
    void note_new_times(uint64_t directory);

    void forget(uint64_t inode) { inodes_.erase(inode); }
    void forget_with_listing(const EntryName& name);  // And all missing names there. An empty name stands for all.
    std::vector<uint64_t> forget_tree(uint64_t directory);  // Returns the directories in which it has forgotten names.
    void clear();

 private:
    struct Directory {
        std::map<std::string, uint64_t> names;  // That exist, or may exist (kUnknown).
        std::set<std::string> missing;
        bool is_leased = false;  // The mount has the lease on the listing. `missing` is empty without it.
        std::string listed_to;   // `names` has every name up to this one.
        bool is_listed = false;  // `names` has every name.
    };

    std::unordered_map<uint64_t, Inode> inodes_;           // Never iterated.
    std::unordered_map<uint64_t, Directory> directories_;  // Never iterated.
    size_t name_count_ = 0;                                // The entries of `names` and `missing` in all directories.
};

}  // namespace sandstore

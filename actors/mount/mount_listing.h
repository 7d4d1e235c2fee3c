// Open directories, and the search for holes in files.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "actors/mount/directory_cookies.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

class MountListing : public MountPart {
 public:
    using MountPart::MountPart;

    void list(const Call& call, const pb::ListEntries& request, Context& context);
    void seek(const Call& call, const pb::SeekFile& request, Context& context);

    void open_listing(uint64_t handle, uint64_t directory);
    bool close_listing(uint64_t handle);           // False: it is no directory's handle.
    uint64_t directory_of(uint64_t handle) const;  // 0: likewise.

    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    struct Listing {
        uint64_t inode = 0;
        std::vector<pb::DirectoryEntry> page;  // As last fetched,
        std::string page_after;                // following this name.
        bool has_page = false;
        bool is_last_page = false;
        RecentChanges::Moment page_known;
        uint64_t page_until_us = 0;
    };

    void fetch_page(const Call& call, const pb::ListEntries& request, const std::string& after, Context& context);
    void give_entries(const Call& call, const pb::ListEntries& request, Listing& listing, size_t first,
                      Context& context);
    void seek_from(const Call& call, uint64_t inode, uint64_t offset, bool hole, Context& context);

    std::map<uint64_t, Listing> listings_;
    DirectoryCookies cookies_;
};

}  // namespace sandstore

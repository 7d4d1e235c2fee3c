// The positions in directories, as telldir(3) returns them. An NFS server continues a listing through another open,
// possibly after a remount, so a cookie is a hash of the last name and means the same however the directory changes.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <string>

#include "actors/mount/saved_state.h"

namespace sandstore {

class DirectoryCookies {
 public:
    static constexpr uint64_t kCookieMax = INT32_MAX - 8;  // 32-bit programs fail on larger offsets.

    // The other functions take a directory that is open. Its names are kept for a while after its last close.
    void open(uint64_t directory);
    void close(uint64_t directory);
    void rewind(uint64_t directory);
    uint64_t add(uint64_t directory, const std::string& name);           // Returns 1 to kCookieMax.
    const std::string* find(uint64_t directory, uint64_t cookie) const;  // Null: add() has not returned it lately.

    void save(SavedState* state) const;
    void restore(const SavedState& state);  // After open() of the directories that are open.

 private:
    struct Directory {
        std::map<uint64_t, std::string> names;
        uint64_t opens = 0;
        std::list<uint64_t>::iterator closed;
    };

    std::map<uint64_t, Directory> directories_;
    std::list<uint64_t> closed_;  // The oldest first.
    size_t closed_names_ = 0;     // With those of the directories themselves.
};

}  // namespace sandstore

// What a read lease covers (docs/design/read-leases.md).
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "messages/fs.pb.h"

namespace sandstore {

// An inode and a name in it, which must exist. Without a name: the inode's attributes and content.
using LeaseKey = std::pair<uint64_t, std::string>;

// The directory's listing, and the names that are missing in it.
inline LeaseKey listing_key(uint64_t directory) {
    return {directory, "/"};
}

// The conditions of a lease are keys too: the names in the paths of the caller's exports, and these two for the
// directories that lead to what is leased. The directory stays in its parent,
inline LeaseKey place_key(uint64_t directory) {
    return {directory, ".."};
}

// and nobody loses access to it. The second is left out where the caller has root's permissions.
inline LeaseKey permissions_key(uint64_t directory) {
    return {directory, "."};
}

inline LeaseKey lease_key_of(const pb::Changes::Change& change) {
    return {change.inode(), change.name()};
}

inline void fill_change(const LeaseKey& key, pb::Changes::Change* change) {
    change->set_inode(key.first);
    change->set_name(key.second);
}

}  // namespace sandstore

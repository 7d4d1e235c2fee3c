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

inline LeaseKey lease_key_of(const pb::Changes::Change& change) {
    return {change.inode(), change.name()};
}

inline void fill_change(const LeaseKey& key, pb::Changes::Change* change) {
    change->set_inode(key.first);
    change->set_name(key.second);
}

}  // namespace sandstore

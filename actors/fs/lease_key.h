// What a read lease covers (docs/design/read-leases.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "messages/fs.pb.h"

namespace sandstore {

// An inode and a name in it, which must exist. Without a name: the inode's attributes and content.
using LeaseKey = std::pair<uint64_t, std::string>;

// With more keys than this in ReadLeaseRequest.in_use or in the response, a query renews all leases of the mount.
inline constexpr size_t kKeysInUseMax = 128;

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

// What the successful or ENOENT response to a stat or a listing can be leased as. The leader and the mount must agree.
inline std::vector<LeaseKey> keys_of_response(const pb::Query& query, const pb::QueryResult& result) {
    const pb::At& at = query.has_stat() ? query.stat().at() : query.list_directory().at();
    if (result.status().code() == pb::STATUS_ENOENT) return {listing_key(at.inode())};
    std::vector<LeaseKey> keys = {{result.attributes().inode(), ""}};
    if (!at.path().empty()) keys.emplace_back(at.inode(), at.path());
    if (query.has_list_directory()) keys.push_back(listing_key(at.inode()));
    for (const pb::DirectoryEntry& entry : result.entries()) {
        keys.emplace_back(at.inode(), entry.name());
        keys.emplace_back(entry.attributes().inode(), "");
    }
    return keys;
}

}  // namespace sandstore

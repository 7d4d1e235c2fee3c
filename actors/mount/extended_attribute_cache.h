// The cluster's recent responses to getxattr and listxattr. The kernel caches only ACLs, and asks for
// security.capability before each write. Any change of the inode ends a response's validity.
#pragma once

#include <map>

#include "actors/mount/recent_changes.h"
#include "messages/mount.pb.h"

namespace sandstore {

class ExtendedAttributeCache {
 public:
    // Null if `query` has no valid response here. The pointer is valid until the next add().
    const pb::KernelReply* find(const pb::Query& query, const RecentChanges& changes, uint64_t now_us) const;
    // Ignores other queries and failures. `known` are the changes at the time when the query was sent.
    void add(const pb::Query& query, const pb::KernelReply& reply, RecentChanges::Moment known, uint64_t until_us);

 private:
    struct Entry {
        pb::KernelReply reply;
        RecentChanges::Moment known;
        uint64_t until_us = 0;
    };

    std::map<EntryName, Entry> entries_;  // By inode and name. An empty name stands for the list.
    size_t added_bytes_ = 0;              // Since it was last emptied.
};

}  // namespace sandstore

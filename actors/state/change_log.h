// What the latest entries have changed, for clients that remember what they were told (WatchChanges in
// messages/fs.proto). No part of the state: each node has its own, while there are such clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "messages/fs.pb.h"
#include "runtime/ring_queue.h"

namespace sandstore {

// As pb::Changes::Change::kept_bytes: neither the content nor the size has changed.
inline constexpr uint64_t kAllBytesKept = UINT64_MAX;

// An inode, or with a name an entry of a directory.
struct StateChange {
    // The kinds other than kPlain follow a kPlain change of the same inode.
    enum class Kind : uint8_t {
        kPlain,
        kPermissions,  // Its mode, owner, group or access ACL has changed.
        kRestricted,   // It is a directory, and some user may have lost access to it.
        kMoved,        // It is a directory, and has a new parent.
        kContent,      // Its bytes or its size have changed.
    };

    uint64_t inode = 0;
    std::string name;
    Kind kind = Kind::kPlain;
    uint64_t kept_bytes = 0;  // Of kContent: the bytes before this offset are unchanged.
    auto operator<=>(const StateChange&) const = default;
};

// Appends a kPlain change to the list, or marks the last one for kPermissions and kContent. Clients are not told the
// other kinds.
void add_change(const StateChange& change, google::protobuf::RepeatedPtrField<pb::Changes::Change>* list);

class ChangeLog {
 public:
    static constexpr size_t kChangesKept = 50'000;

    // Whether what comes after this entry is noted.
    void note(bool wanted, uint64_t applied_index);
    // The state is another one: nothing is known of the entries up to here.
    void jump(uint64_t applied_index);

    void add(uint64_t index, uint64_t session, std::vector<StateChange> changes);
    // What other sessions have changed since that entry, each change once; or that it is no longer known. The answer
    // must hold the applied index.
    void fill(uint64_t after_index, uint64_t session, pb::Changes* answer) const;

 private:
    struct Entry {
        uint64_t index = 0;
        uint64_t session = 0;
        std::vector<StateChange> changes;
    };

    bool noting_ = false;
    uint64_t complete_after_ = 0;  // Entries up to here are not known.
    size_t size_ = 0;              // Of all entries together.
    RingQueue<Entry> entries_;
};

}  // namespace sandstore

// What a search context takes of the node's memory account.
#pragma once

#include <cstdint>
#include <vector>

#include "runtime/node_memory.h"

namespace sandstore::search {

class ShardReader;

// A scroll or point in time also pays for the segments in memory and the lists of deleted documents that its reader
// keeps alive. Those are charged once, however many contexts share them. Different objects may be in different threads.
class ContextMemory {
 public:
    // `pinned` may be null, and must outlive the object. Throws 429 if the memory is not free, unless `is_renewal`.
    ContextMemory(MemoryUse use, uint64_t bytes, const ShardReader* pinned, bool is_renewal);
    ContextMemory(const ContextMemory&) = delete;
    ContextMemory& operator=(const ContextMemory&) = delete;
    ~ContextMemory() { unpin_all(); }

 private:
    bool pin(const void* object, uint64_t bytes, bool is_renewal);
    void unpin_all();

    MemoryReservation own_;
    std::vector<const void*> pins_;
};

}  // namespace sandstore::search

#include "search/phases/context_memory.h"

#include <map>

#include "runtime/thread_mutex.h"
#include "search/base/error.h"
#include "search/store/shard_reader.h"

namespace sandstore::search {
namespace {

struct PinnedObject {
    uint64_t contexts = 0;
    MemoryReservation memory{MemoryUse::kSearchContexts};
};

struct PinnedObjects {
    ThreadMutex mutex;
    std::map<const void*, PinnedObject> by_address GUARDED_BY(mutex);
};

PinnedObjects& pinned_objects() {
    static PinnedObjects objects;
    return objects;
}

bool grow_for_context(MemoryReservation* memory, uint64_t bytes, bool is_renewal) {
    if (is_renewal) memory->resize(bytes);
    return is_renewal || memory->grow_or_refuse(bytes);
}

}  // namespace

ContextMemory::ContextMemory(MemoryUse use, uint64_t bytes, const ShardReader* pinned, bool is_renewal) : own_(use) {
    bool fits = grow_for_context(&own_, bytes, is_renewal);
    for (const ShardSegment& segment : pinned == nullptr ? std::span<const ShardSegment>() : pinned->segments()) {
        const SegmentReader& reader = *segment.reader;
        if (reader.is_in_memory()) fits = fits && pin(&reader, reader.bytes(), is_renewal);
        if (segment.live != nullptr) fits = fits && pin(segment.live.get(), reader.doc_count() / 8, is_renewal);
    }
    if (fits) return;
    unpin_all();
    fail(429, "circuit_breaking_exception",
         "Data too large, the node has no memory for another search context (limit [", node_memory().share(use),
         "] bytes); clear scrolls and points in time, or raise --memory-limit");
}

bool ContextMemory::pin(const void* object, uint64_t bytes, bool is_renewal) {
    const MutexLock lock(pinned_objects().mutex);
    PinnedObject& pinned = pinned_objects().by_address[object];
    pins_.push_back(object);
    ++pinned.contexts;
    return pinned.memory.bytes() != 0 || grow_for_context(&pinned.memory, bytes, is_renewal);
}

void ContextMemory::unpin_all() {
    if (pins_.empty()) return;
    const MutexLock lock(pinned_objects().mutex);
    for (const void* object : pins_) {
        const auto pinned = pinned_objects().by_address.find(object);
        if (--pinned->second.contexts == 0) pinned_objects().by_address.erase(pinned);
    }
    pins_.clear();
}

}  // namespace sandstore::search

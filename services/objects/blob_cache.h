// The small blobs that were read last. A blob never changes, and each read learns from the object's row which one it
// wants: so nothing here is ever out of date, and nobody has to be told of a write.
#pragma once

#include <list>
#include <map>
#include <string>

#include "runtime/metrics.h"
#include "runtime/node_memory.h"
#include "runtime/payload.h"

namespace sandstore::s3 {

class BlobCache {
 public:
    BlobCache(uint64_t bytes_max, MetricsRegistry& metrics);

    bool is_for(uint64_t blob_bytes) const;
    const Payload* find(const std::string& blob);  // Good until the next add() or wait. Null: it is not here.
    void add(const std::string& blob, const Payload& bytes);

 private:
    using Entries = std::list<std::pair<std::string, Payload>>;

    uint64_t shrink_to(uint64_t bytes);  // Returns the size afterwards.

    const uint64_t bytes_max_;
    uint64_t allowed_bytes_;  // Less than that while the node is short of memory.
    uint64_t bytes_ = 0;
    Entries entries_;  // The one that was used last is the first.
    std::map<std::string, Entries::iterator> places_;
    Counter& hits_;
    Counter& misses_;
    Gauge& size_;
    const MemoryProbe probe_;
};

}  // namespace sandstore::s3

// Charges the trees that Json::parse() builds on a worker thread to the node's memory. A tree can be a hundred times
// as large as its text, so limits on bodies and documents do not bound it.
#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/node_memory.h"

namespace sandstore::search {

// Applies to its thread from construction to destruction, and holds memory for the largest tree parsed in that time.
// Of nested ones, the innermost applies. Parsing beyond the sizes below may block, so the event loop must not.
class JsonMemory {
 public:
    enum class Work : uint8_t {
        kRefusable,
        kCommitted,  // Applies or acknowledges what is in a log. It may exceed the share, and never gets 429.
    };
    static constexpr size_t kUnchargedValues = 20'000;
    static constexpr size_t kUnchargedTextBytes = 1 << 20;

    explicit JsonMemory(Work work);
    JsonMemory(const JsonMemory&) = delete;
    JsonMemory& operator=(const JsonMemory&) = delete;
    ~JsonMemory();

    // For the parser. Waits while the trees of other threads take the memory. Throws 429 if none becomes free, and 400
    // if so many values can never fit. Does nothing on a thread without a JsonMemory.
    static void charge(size_t values);
    // The same for the copies of a long text. Its request has been admitted, so this only waits.
    static void charge_text(size_t bytes);

 private:
    void grow_to(uint64_t bytes, Work work);

    const Work work_;
    JsonMemory* const outer_;
    MemoryReservation memory_{MemoryUse::kSearchWork};
};

}  // namespace sandstore::search

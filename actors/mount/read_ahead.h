// What a file that is read from front to back is asked for before anybody wants it. Blocks of one size; those that were
// passed go, and so do all when the file changes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "runtime/payload.h"

namespace sandstore {

class ReadAhead {
 public:
    static constexpr uint64_t kBlockBytes = uint64_t{1} << 20;
    static constexpr uint64_t kKeptBehindBytes = 2 * kBlockBytes;

    // Notes a read. Returns whether it continues a sequence that is long enough to be read in blocks.
    bool goes_on(uint64_t offset, uint64_t length, uint64_t ahead_bytes_max = kBlockBytes);
    // How much has been read in that sequence, and so may be read ahead. forget() resets it.
    uint64_t earned_bytes() const { return earned_bytes_; }
    void credit(uint64_t bytes);  // Adds what was earned in another file.

    // Blocks that are to be read now, so that this range and what follows it are there: their offsets. They count as
    // asked for from here on.
    std::vector<uint64_t> wanted(uint64_t offset, uint64_t length, uint64_t ahead_bytes);
    // What was read for a block of the generation() that it was asked in; others are dropped.
    void put(uint64_t offset, uint64_t generation, Payload bytes);
    // The range, or less at the end of the file. Nothing: it is not all there yet. What lies far before it goes.
    std::optional<Payload> get(uint64_t offset, uint64_t length);

    void forget();
    uint64_t generation() const { return generation_; }
    uint64_t bytes() const { return blocks_.size() * kBlockBytes; }

 private:
    static constexpr uint64_t kFirstEarnedBytes = kBlockBytes / 2;
    static constexpr uint64_t kEarnedBytesMax = 64 * kBlockBytes;

    static uint64_t begin_of(uint64_t offset) { return offset / kBlockBytes * kBlockBytes; }

    std::map<uint64_t, std::optional<Payload>> blocks_;  // By offset; nothing: on its way.
    uint64_t next_offset_ = 0;
    uint64_t earned_bytes_ = 0;
    uint64_t generation_ = 1;
};

}  // namespace sandstore

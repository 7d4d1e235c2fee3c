// Garbage collection of one database, by mark and sweep in bounded steps. It keeps no record on disk, so it also finds
// the pages that a crash left behind. It needs 8 bytes of memory for each live page.
#pragma once

#include <deque>
#include <optional>
#include <unordered_set>

#include "runtime/pages/page_database.h"

namespace sandstore {

class PageCollector {
 public:
    // While a replica is written at random keys, waiting for this much garbage halves the bytes that are rewritten.
    static constexpr uint32_t kUsualGarbagePercent = 65;

    // Deletes pages before `end` that no root leads to, where they take at least `garbage_percent` of the space.
    PageCollector(std::vector<PageRef> roots, uint64_t end, uint32_t garbage_percent);

    // Returns false when it is done. A step rewrites only a part of `free_bytes`, but at least one table. After a
    // PageFailure the collection cannot continue. It works around damage, and throws CORRUPTED for that at its end.
    bool step(PageDatabase& database, uint64_t free_bytes);
    uint64_t rewritten_bytes() const { return rewritten_bytes_; }

    // The garbage that a collection found too thinly spread to rewrite.
    struct Leftover {
        uint32_t garbage_percent;
        uint64_t garbage_bytes;
    };
    std::optional<Leftover> leftover(PageDatabase& database) const;  // When it is done. Nothing: it did not mark.
    // Whether it would mostly find that garbage again, in a database of this size.
    bool would_repeat(const Leftover& earlier, uint64_t disk_bytes) const;

 private:
    struct Mark {
        uint64_t id : 44;
        uint64_t size : 20;  // In units of kSizeUnitBytes.
    };

    void mark_some(PageDatabase& database);
    void sweep_some(PageDatabase& database, uint64_t step_bytes);
    void forget_before(uint64_t id);

    std::vector<PageRef> unvisited_;
    const uint64_t end_;
    const uint32_t garbage_percent_;
    std::optional<PageFailure> damage_;
    uint64_t rewritten_bytes_ = 0;
    uint64_t largest_root_bytes_ = 0;
    uint64_t marked_bytes_ = 0;
    std::unordered_set<uint64_t> visited_;  // The pages with children. Checkpoints share most of them.
    std::deque<Mark> live_;                 // During the sweep: sorted, and from swept_ on.
    uint64_t swept_ = 0;
};

}  // namespace sandstore

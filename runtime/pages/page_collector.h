// Garbage collection of one database, by mark and sweep in bounded steps. It keeps no record on disk, so it also finds
// the pages that a crash left behind. It needs 8 bytes of memory for each live page.
#pragma once

#include <deque>
#include <unordered_set>

#include "runtime/pages/page_database.h"

namespace sandstore {

class PageCollector {
 public:
    // Deletes pages before `end` that no root leads to, where they waste enough space to pay for a compaction.
    PageCollector(std::vector<PageRef> roots, uint64_t end);

    // Returns false when it is done. After a PageFailure the collection cannot continue.
    bool step(PageDatabase& database);

 private:
    struct Mark {
        uint64_t id : 44;
        uint64_t size : 20;  // In units of kSizeUnitBytes.
    };

    void mark_some(PageDatabase& database);
    void sweep_some(PageDatabase& database);

    std::vector<PageRef> unvisited_;
    const uint64_t end_;
    uint64_t largest_root_bytes_ = 0;
    std::unordered_set<uint64_t> visited_;  // The pages with children. Checkpoints share most of them.
    std::deque<Mark> live_;                 // During the sweep: sorted, and from swept_ on.
    uint64_t swept_ = 0;
};

}  // namespace sandstore

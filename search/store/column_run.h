// Consecutive blocks of a column, checked and packed again as one array. Reading it needs no block headers and no
// pages, so the CPU overlaps the loads of many documents. Runs exist only in the BlockCache.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "search/store/bit_packing.h"
#include "search/store/columns.h"

namespace sandstore::search {

// Immutable.
struct ColumnRun {
    static constexpr uint64_t kValuesMax = UINT16_MAX;  // Bounds the memory for making a run at about 1 MiB.

    // A copy of this stays in registers during a loop.
    struct Values {
        int64_t operator()(uint64_t index) const {
            return static_cast<int64_t>(min + packed_at(codes, index, bits) * divisor);
        }

        const char* codes = nullptr;
        uint64_t min = 0;
        uint64_t divisor = 1;
        uint32_t bits = 0;
    };

    // Shortens `docs`, which is not empty, to those at its start that share a run, and returns that run. Returns null
    // if they have to be read from the blocks. A run is made once such reads have cost about as much as making it does,
    // so a single scan makes none. Moves `column`, and throws as it does.
    static std::shared_ptr<const ColumnRun> find(NumericColumn* column, std::span<const DocId>* docs);

    ColumnInfo info;
    DocId first_doc = 0;
    DocId end_doc = 0;
    std::vector<uint16_t> starts;  // Of each document's values, and then their number. Empty in a dense column.
    Values values;                 // Views `bytes`.
    std::string bytes;

 private:
    static std::shared_ptr<const ColumnRun> make(NumericColumn* column, DocId first, DocId end);
};

}  // namespace sandstore::search

// Counts the occurrences of a phrase in one document.
#pragma once

#include <cstdint>
#include <span>

#include "search/base/budget.h"

namespace sandstore::search::queries {

// One position of a phrase, and where its terms occur in the document.
struct PhraseCursor {
    // Where the phrase would start if this occurrence were in its exact place.
    int64_t start() const { return int64_t{positions[index]} - offset; }

    std::span<const uint32_t> positions;  // Never empty or falling.
    uint32_t offset = 0;                  // In the phrase. Rises from cursor to cursor.
    uint32_t group = 0;                   // Cursors that share a term have the same group, and others 0.
    size_t index = 0;                     // Starts at 0.
};

// A sloppy occurrence counts 1 / (1 + distance). With `stops_at_first`, the result tells only whether there is any.
float phrase_frequency(std::span<PhraseCursor> cursors, uint32_t slop, bool stops_at_first, Budget* budget);

}  // namespace sandstore::search::queries

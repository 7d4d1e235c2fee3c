// What this thread has read from the maps of replicated state. It only feeds metrics: no decision may depend on it.
#pragma once

#include <cstdint>

namespace sandstore {

struct MapReads {
    uint64_t entries = 0;      // Lookups and cursor steps.
    uint64_t value_bytes = 0;  // Of table rows.
};
inline constinit thread_local MapReads map_reads;

}  // namespace sandstore

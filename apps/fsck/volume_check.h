// Reads one volume from its disk and compares every chunk with its checksums. It needs no key and no cluster, changes
// nothing, and may run beside the node.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "actors/chunk/volume_format.h"

namespace sandstore {

struct VolumeReport {
    std::string problem;  // Why nothing can be said about it.
    uint64_t chunks = 0;
    uint64_t bytes = 0;
    std::vector<VolumeIndexEntry> damaged;
    uint64_t unfinished =
        0;  // Not whole, and not in the index: a crash leaves such ones, and so does a write under way.
};

// `directory` holds chunks/. `on_read` is told of bytes as they are done.
VolumeReport check_volume(const std::string& directory, uint32_t number, const std::function<void(uint64_t)>& on_read);

}  // namespace sandstore

// Read-ahead for operations on many files. An operation runs again after each cache miss (actors/state/page_cache.h),
// so its cost is quadratic unless it requests its pages together. These functions change no result and never throw
// PageMiss. Each run of the operation takes them one level further down the trees.
#pragma once

#include <cstddef>
#include <cstdint>

#include "actors/fs/namespace.h"

namespace sandstore {

// Runs `read`, which must change nothing, up to its first miss. Returns false if there was one.
template <typename Read>
bool prefetch_by(const Read& read) {
    try {
        read();
    } catch (const PageMiss&) {
        return false;
    }
    return true;
}

void prefetch_chunk(const Namespace& files, const ChunkKey& key);  // Or inline content.
void prefetch_file(const Namespace& files, uint64_t id);           // Its inode, attributes and outermost extents.
// The same for about the first `names_max` entries below a directory, depth first.
void prefetch_tree(const Namespace& files, const TreeUsage& usage, uint64_t top, size_t names_max);

}  // namespace sandstore

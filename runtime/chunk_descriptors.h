// The part of the descriptor plan (descriptors.h) that lets the disks of --chunk-dirs keep more files open.
#pragma once

#include <algorithm>
#include <cstdint>

namespace sandstore {

constexpr uint64_t kChunkDisksPlanned = 16;  // The most that --chunk-dirs takes.

// Files that each of them keeps open beyond DescriptorPlan::cached_files. Together they take at most a third of
// the descriptors that the connections do not need.
constexpr uint64_t extra_chunk_files(uint64_t limit) {
    constexpr uint64_t kLeftToOthers = 16'384;
    constexpr uint64_t kShare = 48;
    constexpr uint64_t kExtraMax = 4'032;
    return std::min((limit - std::min(limit, kLeftToOthers)) / kShare, kExtraMax);
}

}  // namespace sandstore

// Copies a range of one file into another by sharing its chunks (pb::CloneRange).
#pragma once

#include "actors/fs/namespace.h"

namespace sandstore {

class RangeClone {
 public:
    static constexpr size_t kExtentsMax = 512;  // Of one request, which ends before the next.

    // Fails as a write would, and with EINVAL if the ranges overlap in one file.
    static Outcome apply(const pb::CloneRange& request, const Occasion& when, Namespace* files,
                         pb::MutationResult* result);

 private:
    static void replace(uint64_t id, uint64_t begin, uint64_t end, const std::vector<FileExtent>& extents,
                        const Occasion& when, Namespace* files);
};

}  // namespace sandstore

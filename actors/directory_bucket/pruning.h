// Decides which directories go with the last object below them, as a prefix does in S3.
#pragma once

#include "actors/directory_bucket/served_tree.h"

namespace sandstore {

// The value of AttributeTable::kImplicitDirectory for a directory that a put creates.
std::string implicit_mark(const Inode& directory);
// Its value for a bucket's own directory, which an enclosing bucket must not prune.
inline constexpr std::string_view kServedMark = "served";

// Whether a directory has only directories below it. False if there are too many to tell within one turn.
bool is_hollow(const Namespace& files, uint64_t directory);

struct PrunedTree {
    uint64_t top = 0;  // 0: nothing is pruned.
    size_t depth = 0;  // The index of its name in the key.
};
// Returns the highest directory that can go, with all below it, once the object at `place` is removed. `stays`:
// that is a directory, which goes only if it can be pruned too.
PrunedTree find_pruned(ServedTree& tree, const pb::ChangeFileObject& request, const ServedTree::Place& place,
                       bool stays);
// Returns the highest directory that a request may prune when it is applied, or 0.
uint64_t directory_pruned_by(const Namespace& files, const pb::ChangeFileObject& request);

}  // namespace sandstore

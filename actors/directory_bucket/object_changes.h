// Changes the files of a directory bucket as objects. One log entry checks permissions, conditions and quotas, creates
// or removes parent directories, and changes the file; or it changes nothing.
//
// A put of content creates a new inode, so that a client with the old file open keeps reading one version.
#pragma once

#include "actors/fs/namespace.h"

namespace sandstore {

// True for a ChangeFileObject, and for a CommitExtents that carries one.
inline bool changes_file_object(const pb::Mutation& mutation) {
    return mutation.has_change_file_object() || mutation.commit_extents().has_object();
}

// Applies such a mutation. served_tree.h lists the failures; ETIMEDOUT means that a put's blob was reclaimed.
Outcome change_file_object(const pb::Mutation& mutation, const Occasion& when, Namespace* files,
                           pb::MutationResult* result);

}  // namespace sandstore

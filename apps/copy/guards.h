// The checks that keep a job from deleting or overwriting its own source. They refuse by throwing, also when they
// cannot find out.
#pragma once

#include "apps/copy/job.h"

namespace sandstore {

// Refuses two directories of which one contains the other, under any address. Some such copies are harmless: then it
// returns the prefix of those names in `to` that belong to the source, and must not be overwritten.
std::optional<std::string> check_overlap(const CopyJob& job, const CopyEnd& from, const CopyEnd& to);
[[noreturn]] void refuse_overlap(const CopyJob& job);

// Turns a move within the cluster's files into renames there. Refuses one that may be such a move but cannot be
// renamed, because a copy would lose the owner, the mode and the links.
void choose_rename(CopyJob* job);

// Whether a key is a path that stays within its directory.
bool is_valid_file_name(const std::string& key);
// Whether two results of Tree::find() are one file, possibly through different trees.
bool is_same_file(const TreeEntry& one, const TreeEntry& other);
// Whether a file was written, replaced or removed between two looks through the same tree.
bool has_changed(const TreeEntry& seen, const TreeEntry& now);

}  // namespace sandstore

// Keeps the source directory of a replication rule from being removed (ChangeJournal.guard).
#pragma once

#include "actors/fs/namespace.h"

namespace sandstore {

// Returns the name of a rule that guards `inode` or a directory below it, or an empty string. `store` is the journal of
// `files`. A directory that was already in the trash when it got its guard does not count.
std::string guarding_rule(const Namespace& files, JournalStore* store, uint64_t inode, const Occasion& when);
// EBUSY if there is such a rule. The status of `result` then has the message.
Outcome check_unguarded(const Namespace& files, JournalStore* store, uint64_t inode, const Occasion& when,
                        pb::MutationResult* result);

}  // namespace sandstore

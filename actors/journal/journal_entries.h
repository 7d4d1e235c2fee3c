// The entries of a JournalStore. Numbers in keys have 8 bytes, the highest first.
//
//   'd' DIRECTORY NAME      a subscription of that directory           empty
//   'g' DIRECTORY NAME      that subscription has a guard              the rule's name
//   'n' KIND SLOT           a guess at the name of an inode            the name
//   'n' 'u' SLOT            a directory whose name a removal lacks     its inode
//   'p' INODE               a file that a mount has not closed         a number, a number and the writer
//   'q' TIME INODE          when to look at that file again            empty
//   'r' NAME 0 POSITION     a record                                   pb::JournalRecord
//   's' NAME                a subscription                             pb::Subscription
#pragma once

#include "actors/state/journal_store.h"
#include "actors/state/state_format.h"

namespace sandstore::journal {

const std::string* find_entry(const JournalStore& store, std::string_view key);  // Good until the store changes.
void set_entry(JournalStore* store, std::string key, std::string text);
// Returns the rest of each key that begins with `prefix`.
std::vector<std::string> keys_after(const JournalStore& store, std::string_view prefix);

// The fields of a snapshot record. Writing returns the recomputed hash, and reading a problem or an empty string.
uint64_t write_entry(const JournalStore::Entries::Cursor& at, StateEncoder* out);
std::string_view read_entry(StateDecoder& in, JournalStore* store);

// Runs `work` for the log entry `index`. If an only replica has lost a page that it needs, all subscriptions end, which
// their readers notice as a gap. So damage to a journal never blocks writes.
void despite_damage(JournalStore* store, uint64_t index, const std::function<void()>& work);

}  // namespace sandstore::journal

// The steps that restoring a backup and restoring a snapshot share. An index is staged: it is created closed, with
// kRestoreSetting and without its aliases and blocks, so clients can neither see it half full nor write to it. Its
// documents then take the ordinary write path, and it is published in one change. Every function throws Error.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "search/index/metadata.h"
#include "search/shard/operations.h"

namespace sandstore::pb {
class RowsRead;
}

namespace sandstore::search {

// Returns a saved definition under another name and UUID.
IndexDefinition with_identity(IndexDefinition index, const std::string& name, const std::string& uuid);
IndexDefinition while_restoring(IndexDefinition index, const std::string& mark);  // `mark` is kRestoreSetting's value.
// Throws if the index has been deleted, even if another one now has its name.
IndexPointer same_index_in(const Metadata& metadata, const IndexDefinition& index);

// Returns the writes for the documents in `rows` (backup_rows.h), by shard. Repeating them is harmless.
std::map<uint32_t, std::vector<WriteItem>> restoring_writes(const IndexDefinition& staged, const pb::RowsRead& rows);
void check_restored(const std::vector<WriteItem>& writes, const std::vector<WriteResult>& results);

// Gives the index that is staged as `staged_name` the name, settings, state and aliases of `saved`, which has its UUID.
// Leaves out the aliases that conflict with those of other indices, and returns why.
std::vector<std::string> publish_staged(Metadata* metadata, const std::string& staged_name, IndexDefinition saved);

}  // namespace sandstore::search

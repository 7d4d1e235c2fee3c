// The root group knows a search index only by its UUID, so reports say "shard 0 of index UUID" (table_label.h).
// Programs that can read the search catalog replace the UUIDs with names before a person sees them.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "messages/cluster.pb.h"

namespace sandstore {

using IndexNames = std::map<std::string, std::string>;  // By UUID.

bool mentions_index(const std::string& text);

// Replaces the UUIDs that `names` has. Returns false if `text` has any other.
bool name_indices(const IndexNames& names, std::string* text);

// The texts in `status` that mention an index. They are valid until `status` is changed otherwise.
std::vector<std::string*> texts_with_indices(pb::ClusterStatus* status);

}  // namespace sandstore

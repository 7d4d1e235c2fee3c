// A spare is a temporary copy of a replica, at the target. It keeps data that the source may have under a new name from
// being lost when the replica is replaced. No source has such a key, so a spare is never replicated, and is removed
// like any other replica that the source lacks.
#pragma once

#include <string>
#include <string_view>

namespace sandstore::feed {

// Returns KEY.sandstore-spare-HASH_OF_ID. Next to its key, a spare has the protection of the same directories and
// policies. The key is cut short if the result would be no valid file name, or longer than `bytes_max`.
std::string spare_key_for(std::string_view key, std::string_view id, size_t bytes_max);
bool is_spare_key(std::string_view key);

}  // namespace sandstore::feed

// Presents etcd's keys as the rows of a table, for `sandstore kv` and the web console. A row's version is its key's
// mod_revision.
#pragma once

#include "messages/fs.pb.h"

namespace sandstore::keyspace {

inline constexpr std::string_view kKeysTable = "etcd:keys";  // No real table can have this name.

// Replace ReadRows, WatchRows or ChangeRows with the request for the keyspace's group.
void translate_request(pb::Query* query);
void translate_request(pb::Mutation* mutation);
// Add the result that a table would give, or set the status. A watch is lost if one revision exceeds a page.
void translate_result(pb::QueryResult* result);
void translate_result(pb::MutationResult* result);

}  // namespace sandstore::keyspace

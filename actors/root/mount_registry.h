// What operators see of the registered clients, and their eviction. A description is a GrantTable::kMount that lasts as
// long as its client's registration (actors/fs/open_files.h), and links the session to the holder of its delegations.
#pragma once

#include "actors/fs/namespace.h"
#include "actors/root/grant_table.h"

namespace sandstore {

// Call after a mutation has succeeded. Stores the description or holder that it has.
void note_mount(const pb::Mutation& mutation, const Namespace& files, GrantTable* grants);
// Removes the descriptions of the clients whose registration has ended.
void forget_ended_mounts(const Namespace& files, GrantTable* grants);
Outcome evict_mount(uint64_t session, Namespace* files, GrantTable* grants);
// Fills in one page, which ends with the first client that holds anything.
void list_mounts(const pb::ListMounts& query, const Namespace& files, const GrantTable& grants, uint64_t clock_us,
                 pb::QueryResult* result);

}  // namespace sandstore

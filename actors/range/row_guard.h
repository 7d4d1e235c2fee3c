// What a key-value client may do to a table of S3 or the etcd gateway (actors/root/service_tables.h). It applies to the
// mutations that the leader has marked with STORAGE_ACCESS_GUARDED.
#pragma once

#include "actors/state/outcome.h"
#include "actors/table/row_table.h"

namespace sandstore {

// Returns EPERM unless the mutation is a step of `backup restore`, whose earlier releases cannot identify themselves.
// No such step changes or removes an object or an etcd key of a table that is in use.
Outcome check_guarded_rows(const pb::Mutation& mutation, const RowTable& rows);

}  // namespace sandstore

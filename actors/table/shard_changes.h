// Applies Mutation.change_shard_rows. It has no session: every change is conditional, so repeating one is harmless.
#pragma once

#include <cstdint>

#include "actors/table/row_table.h"

namespace sandstore {

// As RowTable::change(), with three differences. Conditions compare values only, and an empty value stands for a
// missing row. Nothing enters the watch history, which would keep dropped batches in memory. A removal takes at most
// RowTable::kChangesMax rows and leaves the others. `index` is that of the log entry.
Outcome change_shard_rows(const pb::ChangeRows& request, uint64_t index, RowTable* rows, pb::RowsChanged* result);

}  // namespace sandstore

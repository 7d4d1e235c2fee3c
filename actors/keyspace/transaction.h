// etcd's transactions. All comparisons, including nested ones, see the keys as they were before the transaction. Its
// ranges see its earlier writes, and all its writes share one revision.
//
// In format 2, keys that do not fit into the result are left for the caller to read (KeyspaceResult.deferred).
#pragma once

#include "actors/keyspace/range_read.h"

namespace sandstore::keyspace {

// Runs a transaction that may write. After a refusal the caller must discard `store` and roll its table back.
Refusal run_transaction(Store* store, const Etcd::TxnRequest& request, Usage* usage, Result* result);

// Runs a transaction without puts and deletes. Refuses any other with INVALID_REQUEST.
Refusal read_transaction(const StoreView& store, const Etcd::TxnRequest& request, Usage* usage, Result* result);

}  // namespace sandstore::keyspace

// Ranges that exceed what the keyspace reads in one turn. They are read in pages at one revision, which a client's
// compaction leaves readable for kCompactionGraceUs. The functions throw Error.
#pragma once

#include "services/etcd/call.h"

namespace sandstore::etcd {

// Sends the response to `request`, whose first query has given the incomplete or too large result `first`.
Task<> reply_with_long_range(Call& call, Etcd::RangeRequest request, pb::KeyspaceResult first);

// Reads what KeyspaceResult.deferred lists, and returns the encoded response to the transaction. With `is_single`, it
// returns the response to the only operation.
Task<Payload> complete_txn(Call& call, const Etcd::TxnRequest& request, pb::KeyspaceResult* result, bool is_single);

}  // namespace sandstore::etcd

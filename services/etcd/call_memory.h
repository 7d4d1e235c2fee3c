// Upper bounds for the memory that results from the keyspace take, for Call::reserve_for_read().
#pragma once

#include <cstddef>

#include "actors/keyspace/keyspace_table.h"
#include "services/etcd/gateway.h"

namespace sandstore::etcd {

// A page ends with the item that exceeds its size, and an event may have the previous value too.
inline constexpr size_t kRangePageBytesMax = keyspace::kPageBytesMax + keyspace::kValueBytesMax;
inline constexpr size_t kEventPageBytesMax = kRangePageBytesMax + keyspace::kValueBytesMax;

// 0 for a request whose result has no values.
size_t result_bytes_of(const pb::ReadKeyspace& request);
size_t result_bytes_of(const pb::Etcd::TxnRequest& request);

// For a request that returns a few single keys: what they usually take. The keyspace withholds a larger result, which
// is then read with the full reservation. 0 for other requests.
size_t likely_result_bytes_of(const pb::ReadKeyspace& request);
size_t likely_result_bytes_of(const pb::Etcd::TxnRequest& request);

}  // namespace sandstore::etcd

// etcd's Range request and the comparisons of a transaction, at the current or an earlier revision.
#pragma once

#include <cstddef>
#include <string>

#include "actors/keyspace/store.h"

namespace sandstore::keyspace {

// What one request has used so far, against kReadsMax and kResponseBytesMax. The callers check it.
struct Usage {
    size_t reads = 0;
    size_t response_bytes = 0;

    void add_response(const Etcd::KeyValue& pair);
    Refusal refusal() const;  // NONE while it is within the limits.
};

// Returns COMPACTED or FUTURE_REVISION if the request's revision cannot be read.
Refusal check_revision(const StoreView& store, const Etcd::RangeRequest& request);

// Whether the response lists keys in ascending order, so that it can be read in pages.
bool is_in_key_order(const Etcd::RangeRequest& request);

// Fills all of `response` but its header. The revision must have been checked. With `next_key`, the request must be in
// key order, and a full page ends early and sets `next_key`.
Refusal read_range(const StoreView& store, const Etcd::RangeRequest& request, Usage* usage,
                   Etcd::RangeResponse* response, std::string* next_key = nullptr);

// Whether the comparison holds for all keys in its range. The result is meaningless once `usage` is over its limits.
bool holds(const StoreView& store, const Etcd::Compare& compare, Usage* usage);

}  // namespace sandstore::keyspace

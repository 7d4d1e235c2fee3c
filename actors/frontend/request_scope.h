// The part of the namespace that a response can reveal, and so the recalls of read leases that it must wait for.
#pragma once

#include <cstdint>
#include <vector>

#include "actors/fs/lease_key.h"
#include "messages/fs.pb.h"

namespace sandstore {

struct RequestScope {
    bool is_empty() const { return !is_everything && inodes.empty() && keys.empty(); }
    // Replaces the scope of a request that follows a path with what the state machine has read for it.
    void narrow_to(const pb::ReadSet& reads);

    bool is_everything = false;    // The request follows a path, and what it has read is unknown.
    std::vector<uint64_t> inodes;  // A directory stands for its names too.
    std::vector<LeaseKey> keys;    // Names and attributes on the request's path.
    bool can_narrow = true;        // False if the response depends on more than the inodes and names that were read.
};

RequestScope scope_of(const pb::Mutation& mutation);
RequestScope scope_of(const pb::Query& query, const pb::QueryResult& result);

}  // namespace sandstore

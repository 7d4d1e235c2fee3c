// The part of the namespace that a response can reveal, and so the recalls of read leases that it must wait for.
#pragma once

#include <cstdint>
#include <vector>

#include "messages/fs.pb.h"

namespace sandstore {

struct RequestScope {
    bool is_empty() const { return !is_everything && inodes.empty(); }

    bool is_everything = false;    // The request follows a path.
    std::vector<uint64_t> inodes;  // A directory stands for its names too.
};

RequestScope scope_of(const pb::Mutation& mutation);
RequestScope scope_of(const pb::Query& query, const pb::QueryResult& result);

}  // namespace sandstore

// The deletes of a log entry that are too large for one turn. The entry has its result, and its revision stays
// invisible until they are done (ReplicatedState::is_unfinished). So no snapshot or hash contains a backlog.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace sandstore::keyspace {

struct Removal {
    std::string from_row;  // The keys are named by the rows from here on: of keys, or of a lease's attachments.
    uint32_t rows = 0;
    uint32_t event = 0;  // Of the first of them.

    void persist(auto& archive) { archive(from_row, rows, event); }
};

using Backlog = std::vector<Removal>;

}  // namespace sandstore::keyspace

// Compares the root group's census of chunks (messages/chunk.proto) with fsck's walk over all chunks.
//
// Not covered: the census's bytes, which the walk does not learn, and its rows.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "messages/fs.pb.h"

namespace sandstore {

struct WalkTotals {
    void add_page(const pb::QueryResult& page);

    uint64_t chunks = 0;
    std::map<std::string, uint64_t> chunks_by_node;  // That have a place there.
    std::optional<uint64_t> fingerprint;             // Of the chunk table, at the first page.
    bool has_changed = false;                        // A later page had another.
};

struct CensusVerdict {
    bool is_compared = false;
    std::vector<std::string> differences;  // Such as "7 on node-2 instead of 8".

    bool is_wrong() const { return !differences.empty(); }
};

// `counted` is the response with the census's first page. Compares nothing unless the census is complete, and the chunk
// table was the same for it and for the whole walk.
CensusVerdict compare_census(const pb::QueryResult& counted, const WalkTotals& walk);

std::string sentence_of(const CensusVerdict& verdict);  // Of a wrong census.

}  // namespace sandstore

// Finds the extents of a blob without the root group's leader: on this node's replica if it votes, and otherwise on the
// followers in turn.
//
// The response may be stale. A blob's bytes never change and chunk ids are never reused, so any extent that a blob ever
// had gives the right bytes or none. But a replica may know the blob only in part, and a hole would read as zeros: so
// only the extents before the first gap are used. The caller asks the leader for the rest, and if chunks have moved.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "messages/envelope.pb.h"
#include "services/objects/router.h"

namespace sandstore::s3 {

// Returns how far the extents of `found` cover their file without a gap, from `offset` on. At least `offset`.
uint64_t covered_end(const pb::QueryResult& found, uint64_t offset);

class BlobLocator {
 public:
    explicit BlobLocator(Router& router) : router_(router) {}

    // Returns one voter's response to ReadExtents, whatever its status. Returns nothing if no voter is worth asking, or
    // if the chosen one fails or is slow. Such a voter is not asked again until it has passed a probe. Throws nothing.
    Task<std::optional<pb::QueryResult>> find_extents(std::string path, uint64_t offset, uint64_t length);

 private:
    struct Voter {
        bool is_avoided = false;
        uint64_t next_probe_us = 0;
    };

    std::string choose_voter();  // Empty: none.
    Task<std::optional<pb::QueryResult>> ask_voter(std::string node, Message query);
    Task<> probe(std::string node);
    Task<> learn_voters();

    Router& router_;
    std::map<std::string, Voter> voters_;
    std::string leader_;
    uint64_t next_learning_us_ = 0;
    uint64_t turn_ = 0;
    Errands errands_;
};

}  // namespace sandstore::s3

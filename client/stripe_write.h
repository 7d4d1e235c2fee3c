// One chunk of a write that is stored as an erasure-coded stripe: the requests for its fragments, and the extents that
// commit them. Internal to the client library. It sends nothing itself.
#pragma once

#include <cstdint>
#include <vector>

#include "runtime/message_of.h"

namespace sandstore {

class StripeWrite {
 public:
    using Places = google::protobuf::RepeatedPtrField<pb::ChunkPlace>;

    // `places` is the leader's answer to stripe_allocation(), and `data` of them are for data fragments.
    StripeWrite(uint32_t data, uint64_t bytes, Places places);

    const Places& places() const { return stripe_.fragments(); }
    // Encodes `bytes`, and returns one ChunkPut for each place.
    std::vector<Message> make_puts(const Payload& bytes) const;
    // Counts the end of one put. Returns true if it was the last.
    bool end_put(bool is_stored);
    bool is_stored() const { return stored_ == places().size(); }
    // Adds the extents that put `length` bytes from `begin` of the stripe at `offset`. Those of byte 0 add the stripe,
    // so they must come first.
    void add_extents(uint64_t offset, uint64_t begin, uint64_t length, pb::CommitExtents* commit) const;

 private:
    pb::Extent::NewStripe stripe_;
    uint64_t fragment_bytes_;
    int ended_ = 0;
    int stored_ = 0;
};

}  // namespace sandstore

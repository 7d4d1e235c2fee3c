// The chunks that the Mover has at hand: where they belong, and which nodes hold them. A plain object.
//
// A page has all fragments of each of its stripes, because a fragment has one replica and is safe only as long as
// enough of the others exist, on different nodes.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "actors/placement/copy_plan.h"
#include "messages/chunk.pb.h"

namespace sandstore {

struct PageChunk {
    ChunkCopies copies;
    uint64_t allocated_at_us = 0;
    uint64_t bytes = 0;             // As the holders say.
    std::set<std::string> refused;  // Nodes that do not get a copy in this round.
    uint32_t homeless = 0;          // Copies that need a new home, which a later round looks for.
    bool lacks_node = false;        // It needs another place, and no node can take it.
    std::string giver;              // It is moved away from there.
    ChunkKey stripe;                // The first fragment of the stripe that it is a part of.
    uint32_t data = 0;
    uint32_t parts = 0;  // 0: there is no stripe.

    // A fragment with several replicas (actors/fs/protection.h) is placed like any replicated chunk.
    bool is_single_fragment() const { return parts > 0 && copies.own_number <= 1; }
};

struct ChunkPage {
    std::map<ChunkKey, PageChunk> chunks;
    std::map<ChunkKey, std::vector<std::string>> moving;  // Their new places: proposed, or about to be.

    // Returns a page with one chunk or stripe like those of the row, as assume_held() leaves it. Its ids are made up.
    static ChunkPage example_of(const pb::Census::Row& row, const CopyHomes& nodes);

    void add(const pb::ChunkPlace& place);  // Without holders.
    // Removes and returns the first chunk, with the rest of its stripe.
    ChunkPage take_first();
    // Replaces the holders by what the census assumes: each node that answers holds exactly what belongs there.
    void assume_held(const CopyHomes& nodes);
    // Updates what follows from the other fragments of a stripe: whether a fragment is computable, and its length.
    void derive_from_stripes();

    // Returns how many fragments of the chunk's stripe are intact somewhere.
    uint32_t parts_intact(const PageChunk& chunk) const;
    // Returns how many are intact where readers look for them, on nodes other than `but` and those in `ignored`.
    uint32_t parts_readable(const PageChunk& chunk, std::string_view but, const std::set<std::string>& ignored) const;
    std::vector<ChunkKey> single_fragments(const PageChunk& chunk) const;                          // Of its stripe.
    std::vector<std::string> places_of_others(const ChunkKey& key, const PageChunk& chunk) const;  // In its stripe.
    const std::vector<std::string>& next_places_of(const ChunkKey& key) const;  // From `moving`, or the present ones.
    void fill_stripe(const PageChunk& chunk, pb::Stripe* stripe) const;

 private:
    const PageChunk* find_part(const PageChunk& chunk, uint32_t part) const;  // Null: just removed.
};

}  // namespace sandstore

// The chunks that files use: how many extents use each, how long it is and which nodes were given it. A chunk stands
// here as long as an extent uses it, and beyond that for kReleasedKeptUs and while it is held. Then it is collected:
// the nodes may delete it, and it can never be used again. Copying a table costs nothing (cow_map.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "actors/state/chunk_census.h"
#include "actors/state/cow_map.h"
#include "messages/chunk.pb.h"
#include "messages/fs.pb.h"

namespace sandstore {

// Replicas must agree on these, too. A chunk that no extent uses any more stays for so long by the cluster's clock:
// whoever was told of it is in the middle of reading it. Who reads for longer takes a hold or a lease.
inline constexpr uint64_t kReleasedKeptUs = 10'000'000;
// Chunks that are known to be collected. Of more, those that were allocated first are forgotten, and from then on none
// that is as old may be committed.
inline constexpr size_t kCollectedMax = 100'000;

// A chunk as a client tells of it.
struct ChunkFacts {
    uint64_t length = 0;
    uint64_t allocated_at_us = 0;
    std::vector<std::string> replicas;  // The order is the client's, and is kept.
    uint32_t copies = 0;                // How many there shall be; 0: as many as of each chunk.
};

ChunkFacts facts_of(const pb::Extent& extent);
void fill_chunk_id(const ChunkKey& key, pb::ChunkId* id);

class ChunkTable {
 public:
    struct Chunk {
        uint64_t references = 0;
        uint64_t length = 0;
        uint64_t allocated_at_us = 0;
        uint64_t replica_list = 0;    // Its id.
        uint64_t unused_since = 0;    // The entry that released its last reference; 0: in use.
        uint64_t released_at_us = 0;  // When that was, by the cluster's clock.
    };
    // A chunk that is kept though no extent uses it.
    struct Unused {
        uint64_t since = 0;
        ChunkKey key;
        auto operator<=>(const Unused&) const = default;
    };
    struct Nothing {};
    using UnusedChunks = CowMap<Unused, Nothing>;
    struct Collected {
        uint64_t allocated_at_us = 0;
        ChunkKey key;
        auto operator<=>(const Collected&) const = default;
    };
    using CollectedChunks = CowMap<Collected, Nothing>;
    // Millions of chunks share few lists of replicas, so each list is kept once. Ids rise and are never used again.
    struct ReplicaList {
        std::vector<std::string> nodes;
        uint64_t chunks = 0;  // That have it.
    };
    // Chunks with consecutive numbers that are parts of one stripe (messages/chunk.proto). They live and die together:
    // as long as an extent uses one of them, the stripe itself uses each of them once.
    struct Stripe {
        uint32_t data = 0;
        uint32_t parts = 0;  // With the parity.
    };
    using Chunks = CowMap<ChunkKey, Chunk>;
    using Stripes = CowMap<ChunkKey, Stripe>;  // By the first part.
    using OwnCopies = CowMap<ChunkKey, uint32_t>;
    using ReplicaLists = CowMap<uint64_t, ReplicaList>;

    const Chunk* find(const ChunkKey& key) const { return chunks_.find(key); }
    // Whether a client can mean this one. Its places may have changed since the client was told of them.
    static bool same_facts(const Chunk& chunk, const ChunkFacts& facts);
    const std::vector<std::string>& replicas_of(const Chunk& chunk) const;

    void insert(const ChunkKey& key, ChunkFacts facts);  // New, without references yet; checked.
    void reference(const ChunkKey& key);                 // One more extent uses it; it must be known.
    // One fewer. After the last one the chunk is kept, unused since this entry of the log and this time.
    void release(const ChunkKey& key, uint64_t index, uint64_t clock_us);
    // The chunk is on other nodes from now on; it must be known.
    void move(const ChunkKey& key, std::vector<std::string> replicas);
    // How many copies there shall be of a chunk, which must be known; 0: as many as of each.
    void set_copies(const ChunkKey& key, uint32_t copies);
    // The replication factor as pb::ChunkPlace reports it: a fragment of a stripe has 1 unless it was raised.
    uint32_t factor_of(const ChunkKey& key) const;
    void set_factor(const ChunkKey& key, uint32_t factor);
    // The references to a known chunk, without that of its stripe.
    uint64_t extent_references(const ChunkKey& key) const;
    // These chunks, which must be known and not in use, are the parts of a stripe from now on.
    void add_stripe(const ChunkKey& first, const Stripe& stripe);
    // Invalid when the chunk is no part of one.
    Stripes::Cursor stripe_of(const ChunkKey& key) const;
    bool is_parity(const ChunkKey& key) const;
    // Collects at most so many of the chunks that nothing has used since `index` or longer and for kReleasedKeptUs, and
    // the rest of a stripe with its first; their ids are added to `collected`. How many there were.
    size_t collect_unused(uint64_t index, uint64_t clock_us, size_t chunks_max, std::vector<ChunkKey>* collected);
    // Of the chunks that the entries from `first` to before `end` released, those above `needed` count as released by
    // the entry `since`. Looks at a bounded number, and returns the entry at which to continue.
    uint64_t backdate_unused(uint64_t first, uint64_t end, const ChunkKey& needed, uint64_t since);
    // Feature level 0 keeps an unused chunk only for a hold, and remembers no release time and no collected chunk.
    // release_at_level_0() takes the entry's index while there is a hold, and 0 otherwise.
    void release_at_level_0(const ChunkKey& key, uint64_t held_since);
    void drop_unused_at_level_0(uint64_t index, size_t chunks_max);
    // A chunk that is not here never will be. False: that was known.
    bool abandon(const ChunkKey& key, uint64_t allocated_at_us);
    // A chunk that was allocated so long ago is refused by its age: nobody need remember that it was collected.
    void forget_collected(uint64_t allocated_before_us, size_t chunks_max);
    // Whether it was collected, or may have been: it cannot come into use (again).
    bool was_collected(const ChunkKey& key, uint64_t allocated_at_us) const {
        return allocated_at_us < commit_floor_us_ || collected_.find(Collected{allocated_at_us, key}) != nullptr;
    }

    void fill_place(const ChunkKey& key, const Chunk& chunk, pb::ChunkPlace* place) const;
    // One page of the digests of the chunks assigned to `node`, from the bucket of `after` on (chunk_digests.h).
    void fill_digests(const std::string& node, const ChunkKey& after, pb::ChunkDigests* page) const;

    // --- The census (chunk_table_census.cc)
    const ChunkCensus& census() const { return census_; }
    void store_census() { census_.store(); }  // In checkpoints from now on. An incomplete one is then built.
    void build_census(size_t chunks_max);     // Counts further chunks, if the census is being built.
    bool is_census_right() const;             // Compares a complete census with a walk over all chunks.
    void fill_census(const pb::Census::Row& after, pb::Census* page) const;
    // The census is stored apart from the table, at the end of the state's page, which earlier releases do not read.
    void persist_census(auto& archive) { archive(census_); }
    void drop_census();  // After reading a checkpoint that has none.

    size_t size() const { return chunks_.size(); }
    const Chunks& chunks() const { return chunks_; }                 // In id order.
    const UnusedChunks& unused() const { return unused_; }           // In the order in which they were released.
    const CollectedChunks& collected() const { return collected_; }  // In the order in which they were allocated.
    uint64_t commit_floor_us() const { return commit_floor_us_; }    // Chunks allocated before come into use no more.
    const OwnCopies& own_copies() const { return own_copies_; }      // Of those that have a number of their own.
    const Stripes& stripes() const { return stripes_; }
    uint64_t coded_bytes() const { return coded_bytes_; }    // Of the parts that are data,
    uint64_t parity_bytes() const { return parity_bytes_; }  // and of those that are parity.
    const ReplicaLists& replica_lists() const { return replica_lists_; }
    uint64_t next_list() const { return next_list_; }
    uint64_t hash() const { return hash_; }
    uint64_t walk_hash() const;  // The same, computed from scratch.

    // --- From a snapshot
    void restore_next_list(uint64_t next_list) { next_list_ = next_list; }
    bool restore_list(uint64_t id, std::vector<std::string> nodes);  // False: this id or list is there already.
    bool restore(const ChunkKey& key, const Chunk& chunk);           // False: there already, or no such list.
    bool restore_unused(const ChunkKey& key, uint64_t since, uint64_t released_at_us);  // False: unknown, or in use.
    bool restore_collected(const ChunkKey& key, uint64_t allocated_at_us);              // False: there already.
    void restore_commit_floor(uint64_t floor_us) { commit_floor_us_ = floor_us; }

    void persist(auto& archive) {
        archive(chunks_, unused_, collected_, own_copies_, stripes_, digests_, coded_bytes_, parity_bytes_,
                commit_floor_us_, replica_lists_, list_ids_, next_list_, hash_);
    }
    bool discard(size_t* nodes) {
        return chunks_.discard(nodes) && replica_lists_.discard(nodes) && list_ids_.discard(nodes) &&
               unused_.discard(nodes) && collected_.discard(nodes) && own_copies_.discard(nodes) &&
               stripes_.discard(nodes) && digests_.discard(nodes) && census_.discard(nodes);
    }

 private:
    friend class FileStateWriter;  // Recomputes the hash.

    struct NodeBucket {
        std::string node;
        ChunkKey bucket;
        auto operator<=>(const NodeBucket&) const = default;
    };

    // Adds the chunk to the digests of the nodes (`sign` 1) or takes it out (-1).
    void count_in_digests(const ChunkKey& key, const std::vector<std::string>& nodes, int sign);
    // Likewise in the census: for the chunk's nodes, and for the row of the chunk or of its whole stripe. A change of
    // places, factors or stripes takes the chunk out before, and adds it again after.
    void count_on_nodes(const ChunkKey& key, const Chunk& chunk, int sign);
    void count_in_row(const ChunkKey& key, int sign);
    uint64_t hash_of(const ChunkKey& key, const Chunk& chunk) const;
    static uint64_t hash_of(const Collected& collected);
    static uint64_t hash_of_copies(const ChunkKey& key, uint32_t copies);
    static uint64_t hash_of_stripe(const ChunkKey& first, const Stripe& stripe);
    void use(const ChunkKey& key);
    void cease_to_use(const ChunkKey& key, uint64_t index, uint64_t clock_us);
    void erase_stripe(const ChunkKey& first);
    void fill_stripe(const Stripes::Cursor& stripe, pb::Stripe* filled) const;
    uint64_t list_of(std::vector<std::string> replicas);  // Known, or made.
    void leave_list(uint64_t id);
    void forget_surplus();  // Of the collected ones.
    void drop(const ChunkKey& key);
    void erase(const ChunkKey& key);

    Chunks chunks_;
    UnusedChunks unused_;
    CollectedChunks collected_;
    OwnCopies own_copies_;
    Stripes stripes_;
    CowMap<NodeBucket, uint64_t> digests_;  // Derived from the chunks: in neither the hash nor a snapshot.
    ChunkCensus census_;                    // Likewise.
    uint64_t coded_bytes_ = 0;              // Both follow from the stripes.
    uint64_t parity_bytes_ = 0;
    uint64_t commit_floor_us_ = 0;
    ReplicaLists replica_lists_;
    CowMap<std::vector<std::string>, uint64_t> list_ids_;
    uint64_t next_list_ = 1;
    uint64_t hash_ = 0;
};

}  // namespace sandstore

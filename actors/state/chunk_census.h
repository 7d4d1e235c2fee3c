// The census: how many chunks and stripes belong on each set of nodes. The leader derives missing replicas, last copies
// and exposure from it without a walk over all chunks. It says where chunks belong, never what a disk holds, so it is
// no evidence for deleting a replica.
//
// ChunkTable derives it from its chunks, so it is in neither the state hash nor a snapshot of records. Checkpoints
// store it from feature level 16 on. After an earlier checkpoint it is built in id order, once that level is reached,
// and counts the changes below its cursor meanwhile.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "actors/chunk/chunk_digests.h"
#include "actors/chunk/chunk_key.h"
#include "actors/state/cow_map.h"
#include "messages/chunk.pb.h"

namespace sandstore {

class ChunkCensus {
 public:
    static constexpr size_t kPiecesPerPageMax = 500;  // The leader evaluates a page in one turn.

    // A replicated chunk, or one fragment of a stripe.
    struct Piece {
        std::vector<std::string> nodes;
        uint32_t copies = 0;  // As in pb::ChunkPlace.
        auto operator<=>(const Piece&) const = default;
    };
    // What the chunks or stripes of one row have in common.
    struct Shape {
        uint32_t data = 0;  // The data fragments of a stripe. 0: a replicated chunk, which is one piece.
        std::vector<Piece> pieces;
        auto operator<=>(const Shape&) const = default;
        size_t payload_bytes() const;
    };

    // Returns a census that has counted no chunk yet. The default one is complete, for an empty table.
    static ChunkCensus unbuilt();

    bool is_stored() const { return is_stored_; }
    bool is_complete() const { return counted_until_ == kLastChunkKey; }
    bool is_building() const { return is_stored() && !is_complete(); }
    // Whether the chunk is counted. A stripe is counted with its first fragment.
    bool covers(const ChunkKey& key) const { return key <= counted_until_; }
    const ChunkKey& counted_until() const { return counted_until_; }

    void store() { is_stored_ = true; }  // From now on.
    // Moves the cursor forward. The caller then counts the chunks that it has passed.
    void advance(const ChunkKey& until);

    // Adds (`sign` 1) or removes (-1) a chunk or stripe that begins at `first`. `bytes` is the length of one piece.
    void count_in_row(Shape shape, const ChunkKey& first, uint64_t bytes, int sign);
    // Likewise for the totals and digests of the nodes, which count each fragment as a chunk.
    void count_on_nodes(const ChunkKey& key, const std::vector<std::string>& nodes, uint64_t bytes, int sign);
    void count_move() { ++moves_; }

    // Fills one page with the rows that follow `after`. Requires is_complete().
    void fill(const pb::Census::Row& after, pb::Census* page) const;
    // Fills one page of digests, from the bucket of `after` on. An empty `node` stands for all chunks. ChunkTable has
    // the fine digests of single nodes. Requires is_complete().
    void fill_digests(const std::string& node, DigestLevel level, const ChunkKey& after, pb::ChunkDigests* page) const;

    // Returns whether both count the same, and the id bounds of this one's rows include those of `walked`.
    bool agrees_with(const ChunkCensus& walked) const;

    void persist(auto& archive) { archive(is_stored_, counted_until_, moves_, rows_, nodes_, digests_); }
    bool discard(size_t* nodes) { return rows_.discard(nodes) && nodes_.discard(nodes) && digests_.discard(nodes); }

 private:
    struct Total {
        uint64_t count = 0;
        uint64_t bytes = 0;
        bool operator==(const Total&) const = default;
    };
    struct Row {
        Total total;
        ChunkKey first;  // The lowest and the highest id that the row has had since it was last empty.
        ChunkKey last;
    };
    struct Bucket {
        DigestLevel level = DigestLevel::kFine;
        std::string node;
        ChunkKey first;
        auto operator<=>(const Bucket&) const = default;
    };

    void count_in_digest(const std::string& node, DigestLevel level, const ChunkKey& key, int sign);

    bool is_stored_ = false;
    ChunkKey counted_until_ = kLastChunkKey;
    uint64_t moves_ = 0;
    CowMap<Shape, Row> rows_;  // Nodes and pieces are sorted. No row is empty.
    CowMap<std::string, Total> nodes_;
    CowMap<Bucket, uint64_t> digests_;
};

}  // namespace sandstore

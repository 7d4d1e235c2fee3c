// Digests of sets of chunks, with which a node compares what it holds to what the namespace assigns to it without
// listing either. Chunk ids are divided into buckets of consecutive ids. A bucket's digest is the sum, modulo 2^64, of
// the hashes of the ids in it, so each side updates it in constant time. An empty bucket has the digest 0.
// A coarse digest is the sum over many consecutive buckets, so that one page covers billions of ids.
//
// The bucket sizes and the hash are part of the wire protocol: nodes that disagree on them would list all chunks.
#pragma once

#include <cstdint>

#include "actors/chunk/chunk_key.h"
#include "runtime/random.h"

namespace sandstore {

inline constexpr uint64_t kDigestBucketIds = 4096;
inline constexpr int kDigestsPerPageMax = 2048;

inline constexpr ChunkKey kLastChunkKey{UINT64_MAX, UINT64_MAX};

// The id after which a page has to begin so that `key` is its first possible chunk. No chunk has the number 0.
inline ChunkKey key_before(ChunkKey key) {
    return {key.term, key.number == 0 ? 0 : key.number - 1};
}

enum class DigestLevel : uint8_t { kFine, kCoarse };

// Powers of two.
struct DigestBucketSizes {
    uint64_t fine_ids = kDigestBucketIds;
    uint64_t coarse_ids = 1024 * kDigestBucketIds;

    uint64_t ids(DigestLevel level) const { return level == DigestLevel::kFine ? fine_ids : coarse_ids; }
};
// Only the simulator changes them, between runs, so that a few chunks span many buckets.
inline DigestBucketSizes digest_bucket_sizes;

// The lowest id of the bucket that contains `key`, which names the bucket.
inline ChunkKey bucket_of(ChunkKey key, DigestLevel level = DigestLevel::kFine) {
    return {key.term, key.number & ~(digest_bucket_sizes.ids(level) - 1)};
}

// The highest id of the bucket that contains `key`.
inline ChunkKey bucket_end(ChunkKey key, DigestLevel level = DigestLevel::kFine) {
    return {key.term, key.number | (digest_bucket_sizes.ids(level) - 1)};
}

// A damaged replica has a hash of its own, so its bucket differs whether or not the namespace wants the chunk.
inline uint64_t digest_of(ChunkKey key, bool damaged = false) {
    return mix64(mix64(mix64(key.term) ^ key.number) + (damaged ? 2 : 1));
}

// Appends a bucket to the page. Returns false, and marks the page as incomplete, if it is full.
inline bool add_digest(ChunkKey bucket, uint64_t sum, pb::ChunkDigests* page) {
    if (page->buckets_size() >= kDigestsPerPageMax) {
        page->set_more(true);
        return false;
    }
    pb::ChunkDigest* added = page->add_buckets();
    *added->mutable_first() = id_of(bucket);
    added->set_sum(sum);
    return true;
}

}  // namespace sandstore

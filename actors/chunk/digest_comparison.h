// DigestComparison: which chunk ids have to be listed, given one page of the namespace's digests and one of a node's
// own (chunk_digests.h). A plain object.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "actors/chunk/chunk_digests.h"

namespace sandstore {

class DigestComparison {
 public:
    DigestComparison() = default;  // Nothing has been compared.

    // Both pages start at the same bucket, and are of the same level.
    DigestComparison(const pb::ChunkDigests& wanted, const pb::ChunkDigests& held)
        : level_(wanted.coarse() ? DigestLevel::kCoarse : DigestLevel::kFine), until_(kLastChunkKey) {
        std::map<ChunkKey, uint64_t> differences;
        for (const pb::ChunkDigests* page : {&wanted, &held}) {
            ChunkKey last;
            for (const pb::ChunkDigest& digest : page->buckets()) {
                last = bucket_of(key_of(digest.first()), level_);
                differences[last] ^= digest.sum();
            }
            if (page->more()) until_ = std::min(until_, bucket_end(last, level_));
        }
        for (const auto& [bucket, difference] : differences) {
            if (difference != 0 && bucket <= until_) differing_.insert(bucket);
        }
    }

    // Whether the comparison says anything about the ids that follow `after`.
    bool covers(ChunkKey after) const { return after < until_; }
    ChunkKey until() const { return until_; }  // The comparison is complete up to this id.
    bool differs(ChunkKey bucket) const { return differing_.contains(bucket); }

    // The id after which a round that has reached `after` continues. Empty: all remaining buckets are equal.
    std::optional<ChunkKey> skip_equal(ChunkKey after) const {
        const auto next = after == bucket_end(after, level_) ? differing_.upper_bound(after)
                                                             : differing_.lower_bound(bucket_of(after, level_));
        if (next != differing_.end()) return std::max(after, key_before(*next));
        if (until_ == kLastChunkKey) return std::nullopt;
        return std::max(after, until_);
    }

 private:
    DigestLevel level_ = DigestLevel::kFine;
    ChunkKey until_;
    std::set<ChunkKey> differing_;
};

}  // namespace sandstore

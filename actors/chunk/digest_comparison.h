// DigestComparison: which chunk ids a repair round has to list, given one page of the namespace's digests and one of
// the node's own (chunk_digests.h). A plain object.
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

    // Both pages start at the same bucket.
    DigestComparison(const pb::ChunkDigests& wanted, const pb::ChunkDigests& held) : until_(kEnd) {
        std::map<ChunkKey, uint64_t> differences;
        for (const pb::ChunkDigests* page : {&wanted, &held}) {
            ChunkKey last;
            for (const pb::ChunkDigest& digest : page->buckets()) {
                last = bucket_of(key_of(digest.first()));
                differences[last] ^= digest.sum();
            }
            if (page->more()) until_ = std::min(until_, bucket_end(last));
        }
        for (const auto& [bucket, difference] : differences) {
            if (difference != 0 && bucket <= until_) differing_.insert(bucket);
        }
    }

    // Whether the comparison says anything about the ids that follow `after`.
    bool covers(ChunkKey after) const { return after < until_; }

    // The id after which a round that has reached `after` continues. Empty: all remaining buckets are equal.
    std::optional<ChunkKey> skip_equal(ChunkKey after) const {
        const auto next =
            after == bucket_end(after) ? differing_.upper_bound(after) : differing_.lower_bound(bucket_of(after));
        // No chunk has the number 0.
        if (next != differing_.end())
            return std::max(after, ChunkKey{next->term, std::max<uint64_t>(next->number, 1) - 1});
        if (until_ == kEnd) return std::nullopt;
        return std::max(after, until_);
    }

 private:
    static constexpr ChunkKey kEnd{UINT64_MAX, UINT64_MAX};

    ChunkKey until_;  // The comparison is complete up to this id.
    std::set<ChunkKey> differing_;
};

}  // namespace sandstore

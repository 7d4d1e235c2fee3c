// Which nodes hold more than their share of all chunks, and which less. The share goes by the space that a node has for
// chunks: what it holds and what is free. A plain object: the Mover makes one from each count and asks it, chunk by
// chunk, who shall give one to whom; `sandstore cluster rebalance --dry-run` shows what it would say.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "messages/chunk.pb.h"

namespace sandstore {

class BalancePlan {
 public:
    // More or less than a node should hold, that is as good as balanced.
    static constexpr int64_t kTolerancePercent = 10;

    struct Node {
        uint64_t chunk_bytes = 0;
        uint64_t space_bytes = 0;
        std::string zone;        // Empty: not known.
        bool takes_more = true;  // There is room beyond garbage.
    };
    struct Line {
        int64_t share_bytes = 0;    // What it should hold.
        int64_t surplus_bytes = 0;  // What it holds beyond that; negative: what it lacks.
        std::string zone;
        bool takes_more = true;
    };
    struct Move {
        std::string from;
        std::string to;
    };

    explicit BalancePlan(const std::map<std::string, Node>& nodes);

    bool is_balanced() const;     // As when it was made,
    uint64_t left_bytes() const;  // less what was moved since.
    const std::map<std::string, Line>& nodes() const { return nodes_; }

    // Who of those that have the chunk gives it to whom, and it counts as moved. Nothing: it stays, since no such move
    // brings two nodes closer to their shares and keeps the copies in as many zones. Those to be avoided get nothing.
    // `allows`, if set, can veto each move.
    using Allows = std::function<bool(const std::string& from, const std::string& to)>;
    std::optional<Move> move(const std::vector<std::string>& places, uint64_t bytes,
                             const std::vector<std::string>& avoided = {}, const Allows& allows = {});

 private:
    size_t zone_uses(const std::vector<std::string>& places, const std::string& without, const std::string& zone) const;

    std::map<std::string, Line> nodes_;
    bool balanced_ = true;
};

// What there is for chunks on a node's disks.
uint64_t chunk_space_bytes(const pb::ChunkStats& stats);

}  // namespace sandstore

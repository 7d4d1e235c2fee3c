// Which neighbours of a table are so small that they should be one group: from what the nodes that lead them say of
// their size, over some time. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "actors/state/range_load.h"
#include "messages/groups.pb.h"

namespace sandstore {

// The rows of `id` go to `into`, which has the keys before them.
struct GroupMerge {
    uint32_t into = 0;
    uint32_t id = 0;
    auto operator<=>(const GroupMerge&) const = default;
};

class MergePlan {
 public:
    // Together they have less than this part of what makes a range be split: by rows, by bytes, and by changes.
    static constexpr uint64_t kSmallPart = 4;
    static constexpr uint64_t kMovedBytesMax = uint64_t{1} << 20;  // They wait while their rows travel.
    static constexpr uint64_t kSmallForUs = 30'000'000;

    // What stands there of group 0 is from what on a range is split; 0: it is not, by that measure.
    void note(const pb::GroupFigures& figures);
    void forget();
    void forget(uint32_t group) { figures_.erase(group); }
    // What a bucket's range has reported last. Null: unknown.
    const pb::ObjectUsage* usage_of(uint32_t group) const {
        const auto found = figures_.find(group);
        return found == figures_.end() || !found->second.has_usage() ? nullptr : &found->second.usage();
    }
    // A generous estimate of the memory that a replica takes, with its watch history. 0: unknown.
    uint64_t replica_bytes(uint32_t group) const {
        constexpr uint64_t kRowOverheadBytes = 100;
        const auto found = figures_.find(group);
        return found == figures_.end() ? 0 : 2 * (found->second.bytes() + found->second.rows() * kRowOverheadBytes);
    }
    // Those that were small for so long. Nothing: there are none, or one of them is on its way somewhere.
    std::optional<GroupMerge> next(const std::map<uint32_t, pb::Group>& groups, uint64_t now_us, uint64_t small_for_us);

 private:
    bool are_small(uint32_t lower, uint32_t upper) const;

    std::map<uint32_t, pb::GroupFigures::Figures> figures_;
    std::map<GroupMerge, uint64_t> small_since_us_;
};

}  // namespace sandstore

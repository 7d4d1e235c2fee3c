// Keeps the split of a range in step with its copy on the standby. No I/O. The Balancer owns it.
//
// A copy that applies the end of a split drops the upper rows. If the new group's copy has not started from those rows
// by then, it needs a snapshot, and until that arrives the standby lacks rows that it once had. So a split begins only
// while the standby keeps up, and ends when the standby has the new group. No write waits for either.
#pragma once

#include <cstdint>
#include <map>

#include "messages/raft.pb.h"
#include "messages/table.pb.h"

namespace sandstore {

class StandbySplits {
 public:
    // A group takes no snapshot during its split, so a standby that fails then is waited for only this long.
    static constexpr uint64_t kWaitMaxUs = 30'000'000;

    // `status` is that of the group's leader. Both return true for a group without a standby copy.

    // Whether the copy has all that was committed at the previous call, or at this one if there was none.
    bool may_begin(const pb::Group& group, const pb::RaftStatus& status);
    // Whether the parent of the new group `child` may drop the child's rows.
    bool may_end(const pb::Group& child, const pb::RaftStatus& status, uint64_t now_us);

    void forget(uint32_t group);

 private:
    std::map<uint32_t, uint64_t> committed_;         // By group: its commit index when may_begin() last refused.
    std::map<uint32_t, uint64_t> waiting_since_us_;  // By new group.
};

}  // namespace sandstore

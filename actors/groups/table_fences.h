// On the root group's leader, frees the names of dropped tables (actors/root/dropped_tables.h). A part of the Balancer.
//
// It asks the GroupHosts that had replicas whether they have stopped them permanently. When the remaining nodes are no
// majority of any range, it removes the table's record through the root log. A new leader asks again.
//
// A lost node counts as stopped, because dropping and restoring is how its data is recovered. It is lost when it was
// removed, or has been down for the repair delay. For a search index it need only be down: indices often have one
// replica, and their programs delete and recreate a red index without an operator.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "actors/placement/group_plan.h"
#include "messages/fs.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class TableFences {
 public:
    static constexpr uint32_t kTimerTag = 1;
    static constexpr uint64_t kPollMinUs = 5'000;  // The pause grows while nothing changes.
    static constexpr uint64_t kPollMaxUs = 1'000'000;
    static constexpr uint64_t kRequestTimeoutUs = 3'000'000;

    void set_dropped(const pb::LeaderNotes& notes, Context& context);
    // `self` is empty unless this node leads.
    void set_leader(std::string self, Context& context);
    void set_members(std::set<std::string> members, Context& context);

    void on_timer(GroupNodes nodes, Context& context);
    // Returns whether the message answered one of its requests.
    bool on_answer(const Message& message, Context& context);

 private:
    struct Promise {
        uint64_t index = 0;         // As in DroppedGroupsFenced.
        uint64_t lease_end_us = 0;  // By this node's clock.
    };

    bool has_work() const { return !self_.empty() && !members_.empty() && !dropped_.empty(); }
    bool is_fenced(const pb::LeaderNotes::DroppedTable& table, uint64_t now_us) const;
    void poll_soon(Context& context);
    void ask_nodes(Context& context);
    void record_fenced(Context& context);

    std::string self_;
    std::set<std::string> members_;
    GroupNodes nodes_;  // As of the last timer.
    std::vector<pb::LeaderNotes::DroppedTable> dropped_;
    std::map<std::string, Promise> promises_;  // By member.
    std::map<RequestId, std::string> asked_;   // At most one for each member.
    RequestId recording_ = 0;
    TimerId timer_ = 0;
    uint64_t pause_us_ = kPollMinUs;
};

}  // namespace sandstore

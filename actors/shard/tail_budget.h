// Keeps the tails of all shards on one node, those of witnesses included, within a share of its memory for replicated
// state. A tail grows while a replica is down or slow, and would otherwise take the memory of files and tables.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "messages/envelope.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class TailBudget {
 public:
    static constexpr uint64_t kTrimEveryUs = 200'000;
    static constexpr uint64_t kShareOfLimit = 4;  // At twice the budget, the largest shards refuse writes.
    static constexpr uint64_t kShareOfLowMemory = 16;
    static constexpr uint64_t kBookkeepingBytesMax = 1024;  // Rows that no trim removes.

    void set_memory(const pb::NodeResources& resources, Context& context);
    void add(const pb::Group& group, const std::string& own_node);  // Also for a changed record.
    void remove(uint32_t group);
    void set_bytes(uint32_t group, uint64_t bytes, Context& context);
    void on_timer(Context& context);  // Its timer has no data.

 private:
    struct Tail {
        std::vector<std::string> data_nodes;  // Empty names stand for this node.
        uint64_t bytes = 0;
    };

    bool is_far_over() const { return bytes_ / 2 > bytes_max_; }
    void trim_if_needed(Context& context);

    std::map<uint32_t, Tail> tails_;  // By group.
    uint64_t bytes_ = 0;
    uint64_t bytes_max_ = UINT64_MAX;
    bool holds_writes_ = false;
    TimerId timer_ = 0;
};

}  // namespace sandstore

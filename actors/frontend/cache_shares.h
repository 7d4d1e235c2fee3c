// Divides a node's page cache among its replicas (actors/state/page_cache.h) by weighted max-min fairness: small states
// stay in memory whole, large ones get equal parts of the rest, and idle ones an eighth of that.
#pragma once

#include <cstdint>
#include <map>

#include "messages/pages.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class CacheShares {
 public:
    // Each sends a CacheShare to the state machines whose limit changes noticeably.
    void set_budget(uint64_t bytes, Context& context);
    void set_demand(uint32_t group, const pb::CacheShare& demand, Context& context);
    void remove(uint32_t group, Context& context);

 private:
    struct Replica {
        uint64_t wanted_bytes = 0;
        uint64_t divisor = 1;
        uint64_t limit_bytes = 0;
    };

    void divide(Context& context);

    uint64_t budget_bytes_ = 0;
    std::map<uint32_t, Replica> replicas_;  // By group.
};

}  // namespace sandstore

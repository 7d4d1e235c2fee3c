// Checks, for every Raft group, that the cluster clock never advances faster than real time from a command to any later
// one. All lifetimes in replicated state (leases, locks, sessions, holds, trash, released chunks) are differences of
// that clock, so none of them ends early. A range that is split off inherits the bound of its parent.
//
// Not checked: lifetimes that follow the wall clock (S3 retention and lifecycle), and that lifetimes end at all.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>

#include "runtime/message.h"

namespace sandstore {

namespace pb {
class Command;
}

class ClockConduct {
 public:
    // `now_us` is the simulation's time, `wall_us` the wall clock of the node `id`. Throws InvariantBroken.
    void on_deliver(const std::string& id, const Message& message, uint64_t now_us, uint64_t wall_us);

 private:
    struct Bound {  // At the real time `at_us`, the clock was at most `clock_us`.
        uint64_t clock_us = 0;
        uint64_t at_us = 0;
        uint64_t limit_us(uint64_t now_us) const;
    };
    struct Log {
        uint64_t term = 0;  // Of the newest entry checked.
        uint64_t index = 0;
        std::optional<Bound> bound;
    };

    void check(const std::string& id, uint32_t group, const pb::Command& command, uint64_t now_us);

    std::map<uint32_t, Log> logs_;
    // The earliest real time at which a FileService saw each wall clock value; dates Command.time_us.
    std::unordered_map<uint64_t, uint64_t> real_us_;
};

}  // namespace sandstore

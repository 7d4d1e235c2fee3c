// How long each node has been failing, from this node's observations and the root group's record (pb::LeaderNotes).
//
// The record holds durations, which each replica continues on its monotonic clock from when it applies them. A result
// can therefore be too short, but no wall clock can make it too long.
//
// A node that fails alone has probably lost its drive, whereas a host that is silent as a whole is probably rebooting.
// A labeled node therefore waits for the host's longer delay, unless it is still down when another node of its host has
// worked for the node's delay. That also covers a boot, in which the nodes return one after another.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "messages/fs.pb.h"
#include "messages/raft.pb.h"
#include "runtime/actor.h"

namespace sandstore {

// How long data waits for a node that is down before it is rebuilt elsewhere.
struct RepairDelays {
    uint64_t node_us = 0;  // --repair-delay
    uint64_t host_us = 0;  // --host-repair-delay. It has no effect if it is shorter.
};

class Outages {
 public:
    static constexpr uint64_t kRecordedAfterUs = 2'000'000;  // A quick restart costs no log entry.
    static constexpr uint64_t kRecordsPerDelay = 8;          // A restart of all voters loses one such part at most.
    static constexpr int kRecordedMax = 1024;

    void set_recorded(const pb::LeaderNotes::Outages& record, uint64_t now_us);
    void note_working(const std::string& node, const Context& context);
    void note_failing(const std::string& node, const Context& context);
    // What a follower has observed may be its own isolation, so a new leader keeps only the record.
    void forget_observations() { observed_.clear(); }

    bool has_lasted(const std::string& node, uint64_t delay_us, uint64_t now_us) const;

    enum class Loss : uint8_t {
        kNone,      // The node works, or is still waited for.
        kAlone,     // Its delay has passed.
        kWithHost,  // Its host's delay has passed.
    };
    // Remembers kAlone for the rest of the outage, so that a reboot of the host does not interrupt a drive's rebuild.
    Loss judge(const std::string& node, const pb::RaftConfiguration& members, RepairDelays delays, uint64_t now_us);

    // Returns the record to propose, or nothing if the present one is recent enough.
    std::optional<pb::LeaderNotes::Outages> next_record(const pb::RaftConfiguration& members, RepairDelays delays,
                                                        uint64_t now_us) const;
    bool empty() const { return observed_.empty() && recorded_.empty(); }
    void keep_only(const std::set<std::string>& members);

 private:
    struct Outage {
        uint64_t since_us = 0;  // As in the record.
        int64_t began_us = 0;   // On this node's monotonic clock, which may have started later.
        bool host_was_up = false;
    };
    struct Recorded {
        Outage outage;
        uint64_t lasted_us = 0;
        bool is_over = false;  // This node has seen the other one work since.
    };

    std::optional<Outage> outage_of(const std::string& node) const;

    std::map<std::string, uint64_t> working_;  // Since when.
    std::map<std::string, Outage> observed_;
    std::map<std::string, Recorded> recorded_;
};

}  // namespace sandstore

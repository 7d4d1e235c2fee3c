// Which of the nodes that share groups with this one are alive, and how many groups each of them leads. A plain object:
// told what was heard and when, asked what follows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "messages/table.pb.h"
#include "runtime/peer_table.h"

namespace sandstore {

// Reported as the number of led groups, so that nodes of every release transfer no leadership here.
inline constexpr uint32_t kWantsNoLeadership = 1u << 30;

class GroupPulse {
 public:
    struct Neighbour {
        uint64_t heard_at_us = 0;
        uint32_t led = 0;
        bool is_silent = false;
    };

    // A new one has been heard now, so to speak.
    void set_neighbours(const std::set<std::string>& nodes, uint64_t now_us);
    const std::map<std::string, Neighbour>& neighbours() const { return neighbours_; }
    // True when it had been silent.
    bool hear(const std::string& node, uint32_t led, uint64_t now_us);
    // Those that have said nothing for so long, each once.
    std::vector<std::string> newly_silent(uint64_t now_us, uint64_t patience_us);

    // Of the groups that are led here one that another node should lead, since it leads fewer: at least two fewer, or
    // it would go back and forth. Nothing: all is even. A metadata drive takes over from other drives, and never
    // hands over to them.
    struct HandOver {
        uint32_t group = 0;
        std::string node;
    };
    std::vector<HandOver> too_many(const std::string& self, const std::set<uint32_t>& led,
                                   const std::map<uint32_t, pb::Group>& groups, size_t at_most,
                                   const PeerTable& peers = {}) const;

 private:
    std::map<std::string, Neighbour> neighbours_;
};

}  // namespace sandstore

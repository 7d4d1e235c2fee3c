// PORT_STATE in the simulator: the real PageStore and LevelDB on the node's simulated disk.
#pragma once

#include <map>

#include "runtime/pages/page_store.h"
#include "tests/sim/sim_ports.h"

namespace sandstore {

class SimStatePort {
 public:
    // Adds both instances of the port to the node. Destroy it when the node stops.
    SimStatePort(SimRuntime& runtime, Dispatcher& dispatcher, SimDisk& disk, uint64_t reserve_bytes);
    ~SimStatePort();

    // Returns a page for a checker, without using up any of the disk's faults. Empty: it is unreadable.
    std::string peek(uint32_t group, uint64_t database, uint64_t page);

 private:
    pb::DiskReply execute(const pb::DiskRequest& request, const Payload& in, Payload* out);

    SimDisk& disk_;
    bool is_peeking_ = false;
    PageStore store_;
    SimDiskPort reads_;
    SimDiskPort writes_;
    std::map<std::pair<uint64_t, uint64_t>, std::string> peeked_;
};

}  // namespace sandstore

// Decides when retrying is pointless: all configured servers keep refusing the client. A single node with an expired
// certificate must not fail calls that another node can serve. For TransportOptions::give_up_after_dial.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace sandstore {

class RefusalCounter {
 public:
    explicit RefusalCounter(const std::vector<std::string>& servers);

    // Records the outcome of one connection attempt, and returns whether to give up.
    bool operator()(const std::string& address, bool refused);

 private:
    std::map<std::string, int> consecutive_;
};

}  // namespace sandstore

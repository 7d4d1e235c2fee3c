// Recognizes a load balancer by its regular readiness checks, so that a stopping node knows whether anybody needs time
// to take it out of service.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace sandstore {

class BalancerPolls {
 public:
    void note(std::string_view remote, uint64_t now_us);  // A readiness check from "host:port".
    // Whether a balancer may still send requests to a node that has failed its checks since `stopping_since_us`.
    bool needs_time(uint64_t stopping_since_us, uint64_t now_us) const;

 private:
    struct Poller {
        uint64_t first_us = 0;
        uint64_t last_us = 0;
        uint64_t interval_us = 0;  // The longest recent pause.
        uint64_t polls = 0;
    };

    std::map<std::string, Poller> pollers_;  // By host.
};

}  // namespace sandstore

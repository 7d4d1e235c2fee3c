// A fault of some degree, on some nodes of a SimCluster, until heal().
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "tests/sim/sim_cluster.h"

namespace sandstore {

class PartialFault {
 public:
    enum class Kind : uint8_t { kDisk, kCpu, kLink, kLoss, kFlapping, kCount };
    static constexpr uint64_t kDegreeMax = 1000;

    // At kDegreeMax: 2 s per sync, 400 ms without a CPU after every 50 ms, 200 ms more for each message, 40 % of the
    // packets lost, or frozen for 5 s of every 15. This must outlive the cluster's last step.
    PartialFault(SimCluster& cluster, Kind kind, uint64_t degree, std::vector<std::string> nodes)
        : cluster_(cluster), kind_(kind), degree_(degree), nodes_(std::move(nodes)) {
        uint64_t turn = 0;
        for (const std::string& id : nodes_) {
            if (kind == Kind::kDisk)
                cluster.disk(id).set_delays({.operation_us = 20, .sync_us = degree * 2000, .jitter_us = degree * 20});
            if (kind == Kind::kCpu) stall(id, turn++ * 17'000, degree * 400, 50'000);
            if (kind == Kind::kFlapping) stall(id, turn++ * 5'000'000, degree * 5000, 15'000'000 - degree * 5000);
        }
        cluster.network().take_over = [this](const std::string& from, const std::string& to, Message&) {
            if (std::ranges::count(nodes_, from) > 0) cluster_.network().slow_down(from, to, extra_delay_us());
            return false;
        };
    }

    void heal() {
        for (const std::string& id : std::exchange(nodes_, {})) {
            cluster_.disk(id).set_delays({.operation_us = 20, .sync_us = 150, .jitter_us = 200});
            cluster_.runtime().resume_node(id);
        }
        cluster_.network().heal();
    }

 private:
    // TCP sends a lost packet again after a timeout, and later messages wait behind it.
    uint64_t extra_delay_us() {
        constexpr uint64_t kRetransmissionUs = 200'000;
        if (kind_ != Kind::kLoss) return kind_ == Kind::kLink ? degree_ * 200 : 0;
        return cluster_.runtime().random().below(2500) < degree_ ? kRetransmissionUs : 0;
    }

    void stall(const std::string& id, uint64_t after_us, uint64_t stalled_us, uint64_t running_us) {
        cluster_.runtime().schedule(after_us, [=, this] {
            if (nodes_.empty()) return;
            cluster_.runtime().pause_node(id);
            cluster_.runtime().schedule(stalled_us, [=, this] {
                cluster_.runtime().resume_node(id);
                stall(id, running_us, stalled_us, running_us);
            });
        });
    }

    SimCluster& cluster_;
    const Kind kind_;
    const uint64_t degree_;
    std::vector<std::string> nodes_;
};

}  // namespace sandstore

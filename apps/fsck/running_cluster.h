// The cluster that fsck looks at, over the network: through any of its nodes.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "apps/fsck/fsck_cluster.h"
#include "apps/operator/node_calls.h"

namespace sandstore {

using DamagedReplicas = std::map<std::pair<uint32_t, std::string>, std::string>;  // Sentences, by group and node.

class RunningCluster final : public FsckCluster {
 public:
    static constexpr uint64_t kRepairTimeoutUs = 3600ull * 1'000'000;

    // `timeout_us`: how long one question may go without an answer.
    RunningCluster(std::vector<std::string> servers, uint64_t timeout_us)
        : calls_(std::move(servers)), timeout_us_(timeout_us) {}

    // Who belongs to it, and who leads. Empty: done. Else why it is not known.
    [[nodiscard]] std::string look();
    const std::vector<std::string>& members() const { return members_; }
    size_t homes() const { return homes_; }  // Data nodes that are not draining.
    // A sentence about data that has too few nodes or is not spread over failure domains; empty if there is none.
    const std::string& exposure() const { return exposure_; }
    // A sentence for each replica whose node has found its state damaged on disk.
    const DamagedReplicas& damaged_state() const { return damaged_state_; }
    uint32_t feature_level() const { return feature_level_; }

    std::vector<Message> ask(std::vector<Question> questions) override;
    void pause(uint64_t microseconds) override { calls_.pause(microseconds); }
    uint64_t now_us() override { return calls_.now_us(); }

    // Has the nodes compare what they have with what they should have, and mend it; all at once. By node: what was in
    // the way; nothing of those that are done.
    std::map<std::string, std::string> repair(const std::vector<std::string>& nodes);

 private:
    NodeCalls calls_;
    const uint64_t timeout_us_;
    std::vector<std::string> members_;
    size_t homes_ = 0;
    std::string exposure_;
    DamagedReplicas damaged_state_;
    uint32_t feature_level_ = 0;
    std::map<std::string, std::string> addresses_;  // By node.
    std::string leader_;
};

}  // namespace sandstore

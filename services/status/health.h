// The one verdict on a cluster's health. Every route, command, metric and page that reports it calls health_of(), and
// only chooses the form. The verdict follows from the list of problems (problems.h) alone, so a new kind of problem
// shows everywhere at once. docs/reference/health.md maps it to each protocol.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "messages/cluster.pb.h"
#include "services/status/maintenance.h"
#include "services/status/problems.h"

namespace sandstore {

struct ClusterHealth {
    enum class State : uint8_t {
        kHealthy,      // There is no problem.
        kDegraded,     // There is one, but everything can be written.
        kUnavailable,  // Some data cannot be written.
    };

    State state = State::kHealthy;
    // The result of GET /health: no problem is critical, and all data has its configured redundancy. A degraded
    // cluster may pass or fail.
    bool passes = true;
    std::string summary;  // Why the check fails, or who leads.
    std::vector<Problem> problems;

    // "healthy", "degraded" or "unavailable". It is "read-only" if the caller has found that its node is the survivor
    // of two voters and still serves reads (Router::lost_partner()), which no status shows.
    std::string_view name(bool is_read_only = false) const;

    // For MinIO's cluster check: every table and bucket has a majority that completes writes.
    bool has_table_quorum() const;

    // The best colour that search may report for all its indices together. An index can be worse: one with fewer
    // copies than it asks for is yellow, even if the cluster is too small for them and so healthy.
    enum class Color : uint8_t { kGreen, kYellow, kRed };
    Color search_color() const;
};

ClusterHealth health_of(const pb::ClusterStatus& status);

// The verdict's part about one node, from the node's own status, for the checks that direct clients to it. Whenever it
// says no, health_of() lists a problem of that node or the lack of a leader. Reads need no working local disk.
// Of a host's status (ClusterStatusRequest.own_host), it says whether any node serves.
enum class NodeUse : uint8_t { kReads, kWrites };
Verdict node_serves(const pb::ClusterStatus& local_status, NodeUse use);

}  // namespace sandstore

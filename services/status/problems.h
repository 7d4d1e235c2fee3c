// The one list of what is wrong with a cluster. /health, /status, `sandstore status`, the web console and the metric
// behind the alert all show it. docs/reference/health.md lists the kinds.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "messages/cluster.pb.h"

namespace sandstore {

// tests/unit/status/health_test.cc holds each of them, and fails if one has no row there.
inline constexpr std::string_view kProblemKinds[] = {
    "broken_link",      "certificate_expires", "clock_offset",     "disk_failed",
    "disk_full",        "drive_offline",       "feed_behind",      "feed_deletes_held",
    "feed_gap",         "feed_stopped",        "key_rotation",     "log_stuck",
    "low_space",        "maintenance",         "memory_exhausted", "node_down",
    "node_not_ready",   "node_unreliable",     "poor_link",        "provider_unreachable",
    "redundancy_unmet", "service_errors",      "slow_disk",        "slow_scrub",
    "unavailable",      "under_replicated",    "warning",          "command_unfinished",
    "removal_pending",  "identities_filling",
};

// One of kProblemKinds. Any other name does not compile.
struct ProblemKind {
    consteval ProblemKind(const char* text) : name(text) {
        if (std::ranges::count(kProblemKinds, name) == 0) add_it_to_kProblemKinds();
    }
    static void add_it_to_kProblemKinds();  // Not defined: the compiler's error quotes this name.

    std::string_view name;
};

struct Problem {
    Problem(ProblemKind of_kind, bool critical, std::string of_node, std::string what, std::string remedy)
        : kind(of_kind.name),
          is_critical(critical),
          node(std::move(of_node)),
          message(std::move(what)),
          advice(std::move(remedy)) {}

    std::string_view kind;     // A constant, for programs.
    bool is_critical = false;  // Requests fail, or data is unreadable. /health then fails too.
    std::string node;          // Empty: it concerns the cluster.
    std::string message;       // A clause, which names the node.
    std::string advice;        // Sentences.
    // Whether it leaves a Raft group that these need without a majority that completes writes. A refusal for lack of
    // space or memory does not count, because reads and deletes continue.
    bool stops_tables = false;  // Tables and buckets.
    bool stops_shards = false;  // Search shards.

    const char* severity() const { return is_critical ? "critical" : "warning"; }
};

// Those of the cluster first, then each member's.
std::vector<Problem> problems_of(const pb::ClusterStatus& status);

// The part of them that concerns one node which is up.
std::vector<Problem> problems_of_node(const pb::NodeStatus& node);

// Two lines for each problem. One whose message is part of `verdict`, the text above them, gets only its advice.
std::string problems_text(const std::vector<Problem>& problems, std::string_view verdict);

}  // namespace sandstore

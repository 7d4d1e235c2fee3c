// The check behind /readyz?rollout, for orchestrators that stop the next node as soon as a restarted one is ready.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/cluster.pb.h"

namespace sandstore {

// The longest-running node of its roles holds a rollout only until it has been up for this long.
inline constexpr uint64_t kRolloutPatienceUs = 30'000'000;

// Returns why `self` must not report ready yet, or an empty string. It waits until its own chunks are counted and every
// other member may be stopped (maintenance.h), with two exceptions that keep a working cluster reachable through its
// load balancer:
//
// - No repair is pending and nothing is catching up. What still depends on one node, such as an index
//   without replicas, will do so however long the rollout waits.
// - No ready node with the same roles has been up for longer. A rollout then has no next node, and without this
//   exception one lost member would keep all restarted nodes unready.
// With `by_hosts`, the rollout restarts whole hosts, so each of the others must be able to stop as a whole.
std::string rollout_hold(const pb::ClusterStatus& status, std::string_view self, bool by_hosts = false);

}  // namespace sandstore

// Verdicts on whole hosts, and the failure margin: how many more drives and hosts may fail. Like those of
// maintenance.h, they follow from the cluster's status alone, over all kinds of data (replicated_data.h).
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "messages/cluster.pb.h"
#include "services/status/maintenance.h"

namespace sandstore {

// The members with a --host label, up or down, by that label.
std::map<std::string, std::set<std::string>> labeled_hosts(const pb::ClusterStatus& status);

// The directories that the supervisors report as offline, by the node that last ran on each.
std::map<std::string, std::string> offline_directories(const pb::ClusterStatus& status);

// Without all nodes of this labeled host, every Raft group must keep a majority that is in sync, and all data must
// stay readable.
Verdict host_may_be_stopped(const pb::ClusterStatus& status, const std::string& host);

// The same, and each of its nodes could start again (restart_check.h).
Verdict host_may_be_restarted(const pb::ClusterStatus& status, const std::string& host);

// The same for the host of a node that has a supervisor, which stops all of its nodes. Without a label, they are the
// whole cluster.
Verdict own_host_may_be_restarted(const pb::ClusterStatus& status, std::string_view node_id);

// Returns the node's --host label, or "".
std::string host_label_of(const pb::ClusterStatus& status, std::string_view node_id);

// Returns nothing without a leader, while replicas are being counted, and if the leader runs an earlier release.
std::optional<pb::FailureMargin> failure_margin(const pb::ClusterStatus& status);

// "any 2 drives or any 1 host may still fail; the weakest data is the root group". Empty if the cluster promises no
// number of failures (runtime/tolerance.h), has no leader, or has unavailable data.
std::string margin_text(const pb::ClusterStatus& status);

// Names the data that survives fewer failures than the cluster promises, although all members are up and nothing is
// being repaired. Empty: there is none.
std::string broken_promise(const pb::ClusterStatus& status);

}  // namespace sandstore

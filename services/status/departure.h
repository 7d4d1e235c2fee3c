// What a cluster loses when nodes are drained, demoted or removed. The commands and the REST API report it beforehand.
#pragma once

#include <string>
#include <vector>

#include "messages/cluster.pb.h"
#include "runtime/vote_domains.h"

namespace sandstore {

enum class Departure { kDrain, kDemote, kRemove };

// Returns `members` as they would be after the departure of `nodes`, which does not lower the expected size.
pb::RaftConfiguration after_departure(const pb::RaftConfiguration& members, const std::vector<std::string>& nodes,
                                      Departure departure);

struct DepartureWarning {
    std::string text;
    bool lacks_redundancy = false;  // Too few nodes would remain for the configured redundancy.
};

// One sentence for each way in which `after`, the members without `nodes`, would be less redundant than configured or
// survive fewer failures of a zone or rack. Candidates take the votes that become free. Empty if nothing is lost, or
// if the status has no leader.
std::vector<DepartureWarning> departure_warnings(const pb::ClusterStatus& status, const std::vector<std::string>& nodes,
                                                 pb::RaftConfiguration after);

// Returns those of `nodes` that can take the free votes of `members` without weakening a zone or rack, in the order of
// their promotion. Nodes that are down, draining or without the master role are left out.
std::vector<std::string> next_voters(const pb::ClusterStatus& status, const pb::RaftConfiguration& members,
                                     std::vector<std::string> nodes);

NodeDomains domains_of(const pb::ClusterStatus& status);

}  // namespace sandstore

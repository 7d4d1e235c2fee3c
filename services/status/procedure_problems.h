// The health warnings for removals and commands that the root log records as unfinished.
#pragma once

#include <vector>

#include "messages/cluster.pb.h"
#include "services/status/problems.h"

namespace sandstore {

void add_procedure_problems(const pb::ClusterStatus& status, const pb::RaftConfiguration& members,
                            std::vector<Problem>* all);

}  // namespace sandstore

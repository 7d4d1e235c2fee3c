// What health says about a key rotation, from its beginning until every member has dropped the old keys.
#pragma once

#include <vector>

#include "messages/cluster.pb.h"
#include "services/status/problems.h"

namespace sandstore {

void add_rotation_problems(const pb::ClusterStatus& status, const pb::RaftConfiguration& members,
                           std::vector<Problem>* all);

}  // namespace sandstore

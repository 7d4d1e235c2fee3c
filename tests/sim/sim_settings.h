// The settings of a simulated node's actors, as they follow from SimOptions.
#pragma once

#include <cstdint>
#include <string>

#include "messages/envelope.pb.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {

pb::StartLog log_settings_of(uint64_t segment_bytes, const SimOptions& options);
pb::StartMover mover_settings_of(const SimOptions& options);
pb::ResourceLimits resource_limits_of(const std::string& id, const SimOptions& options);

}  // namespace sandstore

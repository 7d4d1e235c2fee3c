// The commands of feature level 0 (actors/raft/feature_level.h). Nodes of that level ignore every field and operation
// that they do not know, so a newer replica must ignore the same ones, and a client must not send any.
#pragma once

#include <cstddef>
#include <string_view>

#include "messages/fs.pb.h"

namespace sandstore {

inline constexpr size_t kSessionsExpiredPerCommandAtLevel0 = 16;

// The message of the INVALID_ARGUMENT status for a mutation that level 0 cannot express. Clients before 0.7 match
// on it.
inline constexpr std::string_view kNotAtLevel0 =
    "this operation requires a higher feature level, and the cluster has nodes of a release without feature levels; "
    "upgrade and start all nodes, then run `sandstore cluster raise-features`";

// Removes every field and operation that level 0 does not have, at any depth.
void reduce_to_level_0(pb::Command* command);
// Returns true if reduce_to_level_0() would leave `mutation` unchanged.
bool fits_level_0(const pb::Mutation& mutation);

}  // namespace sandstore

// Which data directory stands behind a member's name, by the root group's configuration. A directory is known by its
// storage ID. actors/raft/removals.h maintains these records.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>

#include "messages/raft.pb.h"

namespace sandstore {

// The newest known directory of a member. 0: unknown.
uint64_t directory_of(const pb::RaftConfiguration& members, std::string_view node);

// The removed directories whose name a member with another directory has now. Nothing may treat them as that member.
std::set<uint64_t> ousted_directories(const pb::RaftConfiguration& members);

// What the operator of such a directory needs to know.
inline constexpr std::string_view kOustedAdvice =
    "this data directory was removed from the cluster, and another node has its name now; "
    "retire this machine, or empty the directory and choose another --node-id";

}  // namespace sandstore

// Work that only a command can carry out, such as a restore (pb::RaftConfiguration::unfinished_commands). The command
// records it before its first change and removes the record after its last, so health shows an interrupted one. No I/O.
#pragma once

#include <cstddef>
#include <string>

#include "messages/raft.pb.h"

namespace sandstore {

inline constexpr int kUnfinishedCommandsMax = 16;
inline constexpr size_t kUnfinishedCommandBytesMax = 1024;

// For Raft. Adds or replaces the record, or removes it if `command` has only an id. Returns why it is refused, or "".
std::string plan_unfinished_command(const pb::UnfinishedCommand& command, pb::RaftConfiguration* planned);

}  // namespace sandstore

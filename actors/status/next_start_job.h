// The job that tests a node's next start (apps/node/next_start.h).
#pragma once

#include <string_view>

namespace sandstore {

// Its error is NodeStatus.start_problem from the first report on. Like any job's, it is a warning from the second.
inline constexpr std::string_view kNextStartJob = "next_start";

}  // namespace sandstore

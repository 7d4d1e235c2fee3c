// The memory that a request to the REST API reserves before it runs.
#pragma once

#include <string_view>

#include "services/console/call.h"

namespace sandstore::console {

// Waits for the memory of a listing, a scan or a row. `route` is the path's pattern. Throws SlowDown (503). Transfers
// of content and requests for other front ends make their own reservations.
Task<> reserve_request_memory(Call& call, std::string_view route);

}  // namespace sandstore::console

// The first part of a node's shutdown, during which it still serves: it fails its readiness check, waits for load
// balancers to notice, closes its HTTP ports, and finishes the requests that it has accepted.
#pragma once

#include <optional>

#include "runtime/event_runtime.h"
#include "services/status/http_server.h"

namespace sandstore {

// Ends when no request is left, or after 20 s of waiting for them. `delay_us` is the time for load balancers; without
// it, that time follows from their checks.
Task<> finish_serving(EventRuntime& runtime, HttpServer& http, std::optional<uint64_t> delay_us);

}  // namespace sandstore

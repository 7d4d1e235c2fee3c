// The list of problems as the metric sandstore_problems, for alerts.
#pragma once

#include "runtime/dispatcher.h"
#include "runtime/task.h"

struct event_base;

namespace sandstore {

// Never ends. Only the root group's leader asks all nodes; the others export zeros.
Task<> export_problems(event_base* base, Dispatcher& dispatcher);

}  // namespace sandstore

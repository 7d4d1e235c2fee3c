// The list of problems as the metric sandstore_problems, for alerts.
#pragma once

#include "runtime/dispatcher.h"
#include "runtime/task.h"

struct event_base;

namespace sandstore {

// Never ends. The root group's leader asks all nodes, and its followers export zeros. A node that knows no leader
// exports what it sees itself.
Task<> export_problems(event_base* base, Dispatcher& dispatcher);

}  // namespace sandstore

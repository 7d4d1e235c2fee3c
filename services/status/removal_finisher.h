// Finishes the removals that the root log records (runtime/pending_removals.h), when their command has ended. It runs
// on every node, and acts on the root group's leader. The decisions are those of membership_plan.h.
#pragma once

#include "runtime/dispatcher.h"
#include "runtime/task.h"

struct event_base;

namespace sandstore {

// Never ends.
Task<> finish_removals(event_base* base, Dispatcher& dispatcher);

}  // namespace sandstore

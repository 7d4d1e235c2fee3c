// A pause of a Task, during which the loop goes on.
#pragma once

#include <functional>

#include "net/event_handle.h"
#include "runtime/task.h"

namespace sandstore {

Task<> sleep_on(event_base* base, uint64_t delay_us);

}  // namespace sandstore

// /.buckets, for a process that has a client's actor.
#pragma once

#include "runtime/event_runtime.h"

namespace sandstore {

void add_bucket_view(EventRuntime& runtime, uint64_t timeout_us);

}  // namespace sandstore

// /.buckets, for a process that has a client's actor.
#pragma once

#include "runtime/event_runtime.h"

namespace sandstore {

namespace s3 {
class BucketView;
}

s3::BucketView& add_bucket_view(EventRuntime& runtime, uint64_t timeout_us);  // The runtime owns it.

}  // namespace sandstore

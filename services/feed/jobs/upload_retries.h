// Repeats one request of a multipart upload, so that a transient failure does not discard the parts that have arrived.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "runtime/async/deadline.h"
#include "runtime/task.h"

namespace sandstore::feed {

// For this long, a target that is unavailable or asks for a later attempt is waited for, and no object is blamed.
inline constexpr uint64_t kTargetPatienceUs = 600'000'000;

using UploadStep = std::function<Task<std::string>()>;  // Throws as the tasks of RemoteBucket do.

// Returns the result of `step`. Throws its last failure if that is not transient, or has lasted too long. Both
// arguments must outlive the task.
Task<std::string> retry_upload_step(const AsyncClock& clock, const UploadStep& step);

}  // namespace sandstore::feed

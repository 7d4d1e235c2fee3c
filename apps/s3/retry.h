// Decides whether a failed S3 request is repeated, and after which pause. Pauses are random, so that clients which were
// refused together do not return together.
#pragma once

#include <chrono>
#include <optional>

#include "apps/s3/endpoint.h"

namespace sandstore::s3 {

// Gives a 200 response of a long operation the status that its body stands for, if that is an error or is incomplete.
void correct_early_status(Reply* reply);

// The retries of one request.
class Retries {
 public:
    // Returns the pause before the next attempt, or nothing if `reply` is final. `others_succeeded` says that another
    // request has succeeded since the last attempt: a service that throttles but makes progress is worth waiting for.
    std::optional<std::chrono::milliseconds> after(const Reply& reply, bool others_succeeded);

 private:
    int attempts_ = 0;
    int failures_ = 0;
    int throttles_without_progress_ = 0;
};

}  // namespace sandstore::s3

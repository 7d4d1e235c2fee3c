// What a failed S3 request means for the next attempt. net/curl/retry_policy.h decides when that is made.
#pragma once

#include "apps/s3/endpoint.h"

namespace sandstore::s3 {

// Gives a 200 response of a long operation the status that its body stands for, if that is an error or is incomplete.
void correct_early_status(Reply* reply);

Element error_in(const Reply& reply);     // An element without a name if the body is not an S3 error.
bool is_transient(const Reply& reply);    // The same request may succeed later.
bool may_blame_keys(const Reply& reply);  // The request may succeed with renewed credentials.

}  // namespace sandstore::s3

// Which S3 operations evaluate which conditional headers. A condition is evaluated or refused, never ignored.
#pragma once

#include <string_view>

#include "services/s3/protocol/request.h"

namespace sandstore::s3 {

// Throws NotImplemented if the request has a conditional header that `operation` ("PutObject") does not evaluate, and
// InvalidArgument if a condition on a copy source has no valid date.
void check_conditions(const Request& request, std::string_view operation);

}  // namespace sandstore::s3

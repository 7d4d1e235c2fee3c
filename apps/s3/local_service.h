// The S3 service that the commands use when no endpoint is given.
#pragma once

#include <optional>

#include "apps/s3/endpoint.h"

namespace sandstore::s3 {

// Returns the URL, key and CA file, but no region, of the first of these that exists:
//   - the node whose environment this process has (SANDSTORE_S3_LISTEN), as in `docker compose exec`, with root's key;
//   - this user's `sandstore demo` at SANDSTORE_SERVERS, or at the default ports.
// A node also accepts its users' keys, so the caller's `own` key takes precedence there. A demo has only one key.
// Throws std::runtime_error if a key file that the environment names cannot be read.
std::optional<Endpoint::Options> local_service(const Credential& own);

}  // namespace sandstore::s3

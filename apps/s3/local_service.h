// The S3 service that the commands use when no endpoint is given.
#pragma once

#include "apps/s3/endpoint.h"

namespace sandstore::s3 {

// Returns the URL, key and CA file, and the region if it is known, of the first of these that exists:
//   - the node whose environment this process has (SANDSTORE_S3_LISTEN), as in `docker compose exec`, with root's key;
//   - this user's `sandstore demo` at --servers;
//   - a node of the cluster at --servers that has --s3-listen.
// A node also accepts its users' keys, so the caller's `own` key takes precedence there. A demo has only one key.
// Throws std::runtime_error if a key is unreadable or refused, and std::invalid_argument if there is no service.
Endpoint::Options local_service(const Credential& own);

}  // namespace sandstore::s3

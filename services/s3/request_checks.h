// The steps of decoding and checking a request that need the cluster's state. The others are in protocol/.
#pragma once

#include "services/s3/call.h"

namespace sandstore::s3 {

// Decides whether a raw plus sign in the request's key or copy source is a space, as AWS reads it, or a plus, as
// clients of other S3 services expect (docs/reference/s3-api.md, "Request decoding"). It rewrites `call.request`, so it
// must run before authorization. Requires `call.bucket`.
Task<> resolve_plus_signs(Call& call);
// Returns true if the request has such a plus sign.
bool has_plus_signs(const Request& request);

// Returns true once the feature level guarantees that every node knows SHA-512 and MD5 checksums,
// ObjectPart.sent_checksum and BlockedEncryptionTypes.
Task<bool> has_api_level(Call& call);
// Returns true if the request would store a SHA-512 or MD5 checksum, which a node of an earlier release cannot read.
bool stores_new_checksum(const Request& request);
// Throws ServiceUnavailable, naming `feature`, unless has_api_level() holds.
Task<> demand_api_level(Call& call, std::string_view feature);

// Throws AccessDenied if the request would store an SSE-C object in a bucket that blocks SSE-C.
void check_blocked_encryption(const Call& call);

}  // namespace sandstore::s3

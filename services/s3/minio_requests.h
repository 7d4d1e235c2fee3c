// Rewrites a request into what it means in MinIO's dialect. That happens after its signature is checked and before it
// is authorized, so that policies see the key that is really used.
#pragma once

#include "services/s3/call.h"

namespace sandstore::s3 {

std::string key_in(const Bucket& bucket, std::string key);  // The object that `key` names there.

void apply_dialect(Call& call);  // To the key and the headers. A form needs it again for its fields.
Task<> apply_dialect_to_copy_source(Call& call);

}  // namespace sandstore::s3

// What the S3 operations do differently for a directory bucket (services/objects/directory_store.h).
#pragma once

#include "services/s3/call.h"

namespace sandstore::s3 {

// Makes the new `bucket` serve the directory at `path`. Throws AccessDenied unless the caller is an administrator.
Task<> bind_directory(Call& call, std::string path, pb::Bucket* bucket);

// These throw NotImplemented if a directory bucket lacks what the request, or its new settings, ask for.
void check_directory_request(const Call& call);
void check_directory_settings(const pb::Bucket& bucket);

// Adds kDirectoryHeader to the response, if the request asks for it and is for a directory bucket.
void identify_directory(Call& call);

// Reads an object of a directory bucket again, with a lease that lasts as long as the request. Throws as Call::open().
Task<pb::ObjectVersion> lease_object(Call& call, BucketPointer bucket, std::string key, uint64_t version);

}  // namespace sandstore::s3

// What the S3 operations do differently for a directory bucket (services/objects/directory_store.h).
#pragma once

#include "services/s3/call.h"
#include "services/s3/content.h"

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

// Whether the request copies a file onto itself, and the cluster can keep its inode.
Task<bool> is_copy_in_place(Call& call, const CopySource& source);
// Makes the completion of an upload keep the file's inode if its parts are that very file.
void keep_file_of_own_parts(pb::ChangeObject::Put* put);
// Gives a file that has no Content-Type, and whose content was not uploaded, the type that its name suggests.
void add_type_by_name(std::string_view key, pb::ObjectVersion* object);
// Whether a client with this date has the file's current content. Files can have any modification time, and several
// contents in one second.
bool is_current_at(const pb::ObjectVersion& object, uint64_t date_us);

}  // namespace sandstore::s3

// What a listing's entries lack, read object by object.
#pragma once

#include "services/s3/call.h"

namespace sandstore::s3 {

// Adds the headers, tags and ACL to each version of `page` that still exists.
Task<> read_listed_metadata(Call& call, pb::ObjectsRead* page);

// The elements of MinIO's metadata=true, as far as the caller may read them.
void add_listed_metadata(const Call& call, const pb::ObjectEntry& entry, XmlWriter* xml);

}  // namespace sandstore::s3

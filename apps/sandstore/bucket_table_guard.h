// Keeps the `kv` commands from damaging S3 buckets, whose objects and settings are rows of tables named s3.*.
#pragma once

#include <string>

#include "client/client.h"

namespace sandstore {

// Returns EPERM with an explanation if `table` holds a bucket, or the list of buckets, and all its ranges respond.
// Returns OK for any other table, including one that no bucket refers to and one that has lost a range, which recovery
// has to drop. Finding a lost range takes up to ten seconds. Other errors, such as EACCES, are passed on.
ClientStatus check_is_no_healthy_bucket(ClientOptions options, const std::string& table);

}  // namespace sandstore

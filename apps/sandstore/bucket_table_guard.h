// Keeps the `kv` commands from damaging S3 buckets and etcd keys. The cluster refuses such changes too, but only from
// feature level 12 on, and it cannot tell whether a table is empty when it is dropped.
#pragma once

#include <string>

#include "client/client.h"

namespace sandstore {

// Returns EPERM with an explanation if `table` belongs to S3 or the etcd gateway (actors/root/service_tables.h).
ClientStatus check_is_user_table(const std::string& table);

// As check_is_user_table(), but also accepts a table that has no rows and belongs to no bucket. If the cluster does not
// confirm that within ten seconds, the table counts as in use. Other errors, such as EACCES and ENOENT, are passed on.
ClientStatus check_may_drop(ClientOptions options, const std::string& table);

}  // namespace sandstore

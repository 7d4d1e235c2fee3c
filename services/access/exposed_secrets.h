// The stored secrets that a replaced cluster key decrypts, together with any disk or backup that holds their records.
#pragma once

#include <json/value.h>

#include <string>

#include "services/access/directory.h"
#include "services/crypto/cluster_key.h"

namespace sandstore {

// Examines one page of the records after the path `after`. Returns `secrets`, a list of `path` and `user`, and unless
// it was the last page, the next `after`.
Json::Value exposed_secrets(const Directory& directory, const ClusterKey& key, const std::string& after);

}  // namespace sandstore

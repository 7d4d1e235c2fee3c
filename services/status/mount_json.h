// A mount with its locks and delegations, as `sandstore cluster mounts --json` and the REST API list it.
#pragma once

#include <json/value.h>

#include "messages/fs.pb.h"

namespace sandstore {

// Bytes of names and paths that are not UTF-8 are escaped as in C.
Json::Value mount_json(const pb::MountStatus& mount);

}  // namespace sandstore

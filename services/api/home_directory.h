// An export lets a user into a directory, but its owner and mode decide who may write. So a directory that was made
// for a new user is given to them.
#pragma once

#include <string>

#include "services/access/gatekeeper.h"
#include "services/cluster/router.h"

namespace sandstore::api {

// Makes `user` the owner of each writable export that has the user's name, is empty, and belongs to root with mode 755.
// Any other directory may be shared, and stays as it is. It does nothing unless `creator` is an administrator and the
// user has a uid. Each change and its outcome go to the audit log; it throws nothing.
Task<> give_home_directories(Gatekeeper& keeper, cluster::Router& router, const Guest& creator, std::string user);

}  // namespace sandstore::api

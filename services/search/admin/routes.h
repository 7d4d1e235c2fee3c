// The REST API for indices, aliases, templates and the cluster.
#pragma once

#include <span>

#include "services/search/core/route.h"

namespace sandstore::search {

std::span<const Route> admin_routes();

}  // namespace sandstore::search

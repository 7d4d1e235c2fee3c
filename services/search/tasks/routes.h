// The routes of _tasks, _reindex and the operations by query. They need a TaskManager.
#pragma once

#include <span>

#include "services/search/core/route.h"

namespace sandstore::search {

std::span<const Route> task_routes();      // task_api.cc
std::span<const Route> by_query_routes();  // by_query.cc

}  // namespace sandstore::search

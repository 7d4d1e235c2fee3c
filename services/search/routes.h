// The route tables that the Gateway joins. Those for indices and the cluster are in services/search/admin/routes.h.
#pragma once

#include <span>

#include "services/search/core/route.h"

namespace sandstore::search {

std::span<const Route> document_routes();   // document_api.cc
std::span<const Route> search_routes();     // search_*.cc
std::span<const Route> script_routes();     // script_api.cc
std::span<const Route> cat_count_routes();  // cat_count_api.cc

}  // namespace sandstore::search

// Gives the search indices in a command's output their names (services/status/index_names.h). The catalog is read only
// if a text mentions an unknown index. An index keeps its UUID if the catalog is unavailable or may not be read.
#pragma once

#include <string>

#include "messages/cluster.pb.h"

namespace sandstore {

// Call these after parse_flags(), from one thread.
std::string with_index_names(std::string text);
void add_index_names(pb::ClusterStatus* status);

}  // namespace sandstore

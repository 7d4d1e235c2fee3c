// --etcd-api-listen and its related flags, after parse_flags(), and the etcd gateway that a node makes of them.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "apps/common/modules.h"

namespace sandstore {

namespace cluster {
class Router;
}

std::vector<std::string_view> etcd_api_flags();
void read_etcd_api_flags(NodeOptions* options);
std::string problem_with_etcd_api_flags();  // Empty if there is none.
// Serves the gateway for as long as the result lives; null without --etcd-api-listen. `router` must outlive the result.
// Throws std::runtime_error if it cannot listen.
std::shared_ptr<void> open_etcd_api(const NodeDoors& node, cluster::Router& router);

}  // namespace sandstore

// The web console's API (services/console) on a node's HTTP port.
#pragma once

#include <functional>
#include <memory>

#include "apps/common/modules.h"

namespace sandstore {

namespace s3 {
class Gateway;
}

// Serves /api/ for as long as the result lives, which the gateway and what `search` calls must outlive. `search` is
// null on a node that cannot serve searches. `on_bucket_change` is called before each change to a bucket.
std::shared_ptr<void> open_console(const NodeDoors& node, s3::Gateway& gateway, std::shared_ptr<WebSessions> sessions,
                                   ExchangeHandler search, std::function<void()> on_bucket_change);

}  // namespace sandstore

// The definitions of webhook targets.
#pragma once

#include "services/feed/jobs/site.h"

namespace sandstore::feed {

// Carries out a validated request to `set`, `clear` or `remove` the target whose row is `stored`. `save` writes that
// row, and returns when no job follows the earlier definition any more. Throws cluster::Error.
Task<> change_webhook(Site& site, Json::Value request, Document* stored, std::function<Task<>()> save);

}  // namespace sandstore::feed

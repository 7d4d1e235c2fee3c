// The requests that change a replication rule, or ask something of its job.
#pragma once

#include "services/feed/jobs/site.h"

namespace sandstore::feed {

// `all` has the definitions of all rules, and `stored` that of this one, which `save` writes. Throws cluster::Error.
Task<Json::Value> change_rule(Site& site, const Json::Value& request, const Documents& all, Document* stored,
                              std::function<Task<>()> save);

}  // namespace sandstore::feed

// Defines, lists and removes webhook targets and replication rules (docs/reference/s3-api.md). The caller has checked
// that an administrator asks. No response contains a secret.
#pragma once

#include "services/feed/jobs/site.h"

namespace sandstore::feed {

inline constexpr cluster::ErrorCode kFeedConflict{409, "FeedConflict"};

std::string origin_in(const std::string& url);                 // Returns http[s]://HOST[:PORT]. Throws cluster::Error.
Task<Json::Value> carry_out(Site& site, Json::Value request);  // Throws cluster::Error.

}  // namespace sandstore::feed

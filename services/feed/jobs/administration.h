// Defines, lists and removes webhook targets and replication rules (docs/reference/s3-api.md). The caller has checked
// that an administrator asks. No response contains a secret.
#pragma once

#include "services/feed/jobs/site.h"

namespace sandstore::feed {

inline constexpr cluster::ErrorCode kFeedConflict{409, "FeedConflict"};

// The fields that listings of webhooks and of rules share.
Json::Value job_status(const char* kind, const std::string& name, const Document& definition, const Document& lease);
void require(bool holds, std::string_view otherwise);          // Throws InvalidArgument.
std::string origin_in(const std::string& url);                 // Returns http[s]://HOST[:PORT]. Throws cluster::Error.
Task<Json::Value> carry_out(Site& site, Json::Value request);  // Throws cluster::Error.

}  // namespace sandstore::feed

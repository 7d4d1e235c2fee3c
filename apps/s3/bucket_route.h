// Where the requests for one bucket go, and how a service's redirects and hints at a region change that.
#pragma once

#include <optional>
#include <string>

#include "apps/operator/http_request.h"

namespace sandstore::s3 {

struct Reply;

struct BucketRoute {
    // Returns the route that a refusal of a request for `path` recommends, or nothing if it names no other. A route
    // never changes from HTTPS to HTTP.
    std::optional<BucketRoute> after(const Reply& refusal, const std::string& bucket, const std::string& path) const;

    HttpUrl server;
    std::string region;
    bool has_bucket_in_host = false;
};

}  // namespace sandstore::s3

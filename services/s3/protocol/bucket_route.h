// Where the requests for one bucket go, and how a service's redirects and hints at a region change that.
#pragma once

#include <optional>
#include <string>

#include "services/s3/protocol/reply.h"

namespace sandstore::s3 {

inline constexpr int kDetoursMax = kRedirectsMax;  // Redirects and changes of region in a row.

struct BucketRoute {
    // Returns the route that a refusal of a request for `path` recommends, or nothing if it names no other. A route
    // never changes from HTTPS to HTTP.
    std::optional<BucketRoute> after(const Reply& refusal, const std::string& bucket, const std::string& path) const;
    std::string host() const { return origin.substr(origin.find("//") + 2); }      // For the Host header.
    std::string path_of(const std::string& bucket, const std::string& key) const;  // The key may be empty.

    std::string origin;  // http[s]://HOST[:PORT]
    std::string region;
    bool has_bucket_in_host = false;
};

}  // namespace sandstore::s3

// Buckets as static websites (docs/guides/websites.md). The host name selects the bucket. Every request is an anonymous
// GetObject or HeadObject, whatever credentials, parameters or S3 headers it has.
#pragma once

#include <string>
#include <vector>

#include "runtime/task.h"

namespace sandstore::s3 {

class Call;

struct WebsiteOptions {
    std::string domain;  // The host BUCKET.domain names a bucket. Any other host is a bucket's name itself.
    // Cookies ignore ports, so pages stay sandboxed under the names that the web console accepts (is_own_host()).
    std::vector<std::string> console_hosts;
};

// Responds, with the site's error document or a plain text if the request is refused. Throws Error for other failures.
Task<> serve_website(Call& call, const WebsiteOptions& options);

}  // namespace sandstore::s3

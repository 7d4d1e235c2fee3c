// Removes credentials from the signed texts that SignatureDoesNotMatch shows at --log-level=debug.
#pragma once

#include <string>
#include <string_view>

#include "services/s3/protocol/request.h"

namespace sandstore::s3 {

// Returns a canonical request or string to sign of `request`, with REDACTED in place of the values that may be
// credentials. Browsers and proxies add headers that the caller must not see, such as cookies, so only the values of
// headers that S3 itself defines are kept, except for SSE-C keys and session tokens.
std::string without_credentials(std::string_view signed_text, const Request& request);

}  // namespace sandstore::s3

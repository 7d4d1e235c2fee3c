// The body of POST /cluster/presign (docs/reference/api.md): which request a URL is wanted for.
#pragma once

#include <string>

#include "services/s3/protocol/request.h"

namespace sandstore::s3 {

struct UrlWish {
    Request request;  // As presign() takes it.
    uint64_t expires_s = 0;
};

// `host`: where the URL will be used. Throws Error.
UrlWish url_wish_in(const std::string& document, std::string host);

}  // namespace sandstore::s3

// http_call() with a method and credentials (http_call.cc).
#pragma once

#include "apps/operator/http_call.h"

namespace sandstore {

struct HttpRequestParts {
    std::string_view method;  // GET, POST, PUT or DELETE.
    std::string url;
    std::string authorization;  // The header's value. Empty: none.
    std::string_view json_body;
};

HttpAnswer http_request(const HttpRequestParts& parts, uint64_t timeout_ms);

}  // namespace sandstore

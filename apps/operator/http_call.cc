#include "apps/operator/http_call.h"

#include "apps/operator/http_request.h"

namespace sandstore {

HttpAnswer http_call(const std::string& url, std::string_view json_body, uint64_t timeout_ms) {
    return http_request({json_body.empty() ? "GET" : "POST", url, "", json_body}, timeout_ms);
}

}  // namespace sandstore

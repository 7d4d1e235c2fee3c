// What the response of an outside service means for the next attempt: whether the failure is transient, how long to
// wait, and which redirects to follow. Every caller decides by these functions, and none by a list of statuses of its
// own. services/s3/protocol/reply.h adds S3's error codes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "net/curl/service_client.h"

namespace sandstore {

inline constexpr uint64_t kRetryAfterMaxUs = 600'000'000;  // A service that names a later time is asked again by then.
inline constexpr int kRedirectsMax = 5;                    // In a row.

struct ResponseClass {
    enum Kind : uint8_t {
        kSuccess,
        kRedirect,
        kRefused,      // The same request would be refused again.
        kServerError,  // 500: another attempt may succeed, but this request may also be the cause.
        kUnavailable,  // There was no response, or a gateway reports that it got none.
        kThrottled,    // The service itself asks for a later attempt.
    };

    bool is_transient() const { return kind == kServerError || is_outage(); }
    bool is_outage() const { return kind == kUnavailable || kind == kThrottled; }  // It is not the request's fault.

    Kind kind = kRefused;
    uint64_t retry_after_us = 0;  // Send nothing for this long. Only with kThrottled; 0: the service names no time.
};

// `code` is the HTTP status, or 0 without a response. `wall_us` counts only for a Retry-After that is a date, in a
// response without a Date header.
ResponseClass classify_response(int code, const ServiceHeaders& headers, uint64_t wall_us);
ResponseClass classify_response(const ServiceResponse& response, uint64_t wall_us);
ResponseClass classify_response(const ServiceResponse& response);             // By the system's clock.
uint64_t retry_after_us_in(const ServiceHeaders& headers, uint64_t wall_us);  // In either form. 0: there is none.

// Returns the URL to which `request` is to be sent next, or nothing if the response is no redirect that is safe:
//   - HTTPS never changes to HTTP, and HTTP is never used with another host.
//   - A request with a body or with credentials stays with its origin, or changes to HTTPS on the same host.
//   - Only GET and HEAD follow 301, 302 and 303, which allow a client to drop the method and the body.
std::optional<std::string> redirect_target(const ServiceRequest& request, const ServiceResponse& response);

// Whether `response`, which a redirect has led to, is a web page and not the service's acknowledgement of a body.
// Proxies redirect to their login page with a 307, and that page responds to any request with a 200.
bool is_stray_page(const ServiceRequest& request, const ServiceResponse& response);

// Returns the failure in words: the cause if there was no response, and otherwise "HTTP status 503". It names the
// target of a redirect, without its query.
std::string describe_failure(const ServiceResponse& response);

}  // namespace sandstore

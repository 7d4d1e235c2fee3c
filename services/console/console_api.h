// The REST API under /api/ on the HTTP port, which the web console uses (docs/reference/api.md,
// services/api/openapi.json).
//
// The HttpServer gives these requests a quota of their own, so transfers and watches cannot delay health checks. After
// authentication, requests for buckets and search continue in the S3 and search front ends. Requests for files and
// tables become the native protocol's messages, and need the same permissions.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "runtime/async/waiting.h"
#include "services/access/web_sessions.h"
#include "services/s3/gateway.h"

namespace sandstore::console {

// For every response. Users' content comes from the console's own origin, so none of it may run as a page or script.
inline constexpr std::string_view kResponseHeaders =
    "X-Content-Type-Options: nosniff\r\n"
    "Content-Security-Policy: sandbox; default-src 'none'; frame-ancestors 'none'\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n"
    "Referrer-Policy: no-referrer\r\n"
    "Cache-Control: no-store\r\n";

struct Options {
    std::shared_ptr<WebSessions> sessions;  // Null: the node has neither authentication nor an S3 root key.
    std::vector<std::string> hosts;         // --http-hosts
    HttpDoor::Handler search;               // Null: this node cannot serve searches.
    std::function<void()> on_bucket_change;
    bool serves_data = true;       // --http-data-api
    bool listens_wider = false;    // The HTTP port has addresses that the native port does not.
    bool has_search_port = false;  // --search-listen
};

class Call;

// The connections that call it must be closed first, and the gateway destroyed last.
class ConsoleApi {
 public:
    ConsoleApi(s3::Gateway& s3, Options as) : gateway(s3), options(std::move(as)) {}

    Task<> serve(HttpExchange& exchange);

    s3::Gateway& gateway;
    const Options options;
    std::map<std::string, size_t> in_flight;  // Requests by user, or by address without one.
    uint64_t requests = 0;

 private:
    static Task<> dispatch(Call& call);
};

}  // namespace sandstore::console

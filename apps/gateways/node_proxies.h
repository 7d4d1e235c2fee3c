// --proxy-protocol-from and --forwarded-for-from (net/http_stream/trusted_proxies.h).
#pragma once

namespace sandstore {

class HttpServer;

// Applies the flags to the HTTP port and to all ports that were added to it.
void trust_proxies(const HttpServer& http);

}  // namespace sandstore

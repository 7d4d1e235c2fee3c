// The blocking HTTP client for the cluster's own nodes, in every build profile. It uses no proxies and follows no
// redirects. Other services are called with net/curl/service_client.h.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "apps/operator/http_call.h"
#include "net/address.h"

namespace sandstore {

using HttpHeaders = std::map<std::string, std::string, std::less<>>;

struct HttpResponse : HttpAnswer {
    HttpHeaders headers = {};  // With names in lower case.
};

struct HttpUrl {
    // Parses http[s]://HOST[:PORT][/PATH]. `*error` leaves out the URL, which may contain a password or a token.
    static std::optional<HttpUrl> parse(std::string_view url, std::string* error);
    // Returns the host's numeric addresses, or none and sets `*error`.
    std::vector<HostPort> resolve(std::string* error) const;
    std::string origin() const { return (is_secure ? "https://" : "http://") + authority; }

    bool is_secure = false;
    std::string authority;  // For the Host header.
    HostPort server;
    std::string target;
};

struct HttpRequestParts {
    std::string_view method;  // GET, HEAD, POST, PUT or DELETE.
    std::string url;
    std::string authorization;  // The header's value. Empty: none.
    std::string_view json_body;
};

// Sends one request on a new connection, and tries each address of the host for up to `timeout_ms`. https:// uses the
// program's TLS flags (net/channel.h).
HttpResponse http_request(const HttpRequestParts& parts, uint64_t timeout_ms);

}  // namespace sandstore

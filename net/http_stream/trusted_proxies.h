// Finds the address of a client behind proxies, from the PROXY protocol (versions 1 and 2) or X-Forwarded-For.
//
// Each mechanism has its own list of proxies. A TCP proxy passes on whatever X-Forwarded-For its client sends, so trust
// in one mechanism must not imply the other.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace sandstore {

struct TrustedProxies {
    using Matcher = std::function<bool(std::string_view ip_address)>;  // Null: matches nothing.

    Matcher proxy_protocol;  // Every connection from these addresses must start with a PROXY header.
    Matcher forwarded_for;
    uint64_t next_warning_us = 0;  // Limits the log lines about missing headers.
};

struct ProxyHeader {
    bool is_valid = true;              // As far as it has arrived.
    size_t missing_bytes = 0;          // At least this many more belong to the header. 0: it is complete.
    std::string client = {};           // host:port. Empty: the proxy speaks for itself, as in a health check.
    std::optional<bool> has_tls = {};  // Whether the client has connected to the proxy with TLS, if the proxy says.
};

// Parses the first bytes of a connection. Start with none, and add at most `missing_bytes` for each further call.
ProxyHeader parse_proxy_header(std::string_view bytes);

// Follows the value of X-Forwarded-For backwards from `remote` (host:port), and returns the first address that is not
// trusted. Its port is 0 if the header has none. An entry that is no IP address ends the walk at the proxy that wrote
// it.
std::string forwarded_client(std::string remote, std::string_view header, const TrustedProxies::Matcher& is_trusted);

}  // namespace sandstore

// The blocking HTTP client of the commands. It uses no proxies and follows no redirects. Nodes use
// net/curl/http_client.h.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "apps/operator/http_call.h"
#include "net/address.h"

struct bufferevent;
struct event_base;
struct evhttp_connection;
struct evhttp_request;

namespace sandstore {

using HttpHeaders = std::map<std::string, std::string, std::less<>>;

inline constexpr const char* kResponseTooLong = "the response is too long";  // As HttpAnswer::error.

struct HttpResponse : HttpAnswer {
    HttpHeaders headers = {};  // With names in lower case.
};

struct HttpUrl {
    // Parses http[s]://HOST[:PORT][/PATH]. `*error` leaves out the URL, which may contain a password or a token.
    static std::optional<HttpUrl> parse(std::string_view url, std::string* error);
    // Returns the host's numeric addresses, or none and sets `*error`.
    std::vector<HostPort> resolve(std::string* error) const;

    bool is_secure = false;
    std::string authority;  // For the Host header.
    HostPort server;
    std::string target;
};

// One connection, for one thread at a time. Replace it once it is closed, because libevent cannot reconnect with TLS.
class BlockingHttpConnection {
 public:
    struct Options {
        uint64_t timeout_ms = 0;  // For a connection that makes no progress.
        bool timeout_is_total = false;
        uint64_t body_bytes_max = 0;
        std::function<bufferevent*(event_base*)> make_tls_stream = {};  // Null: plaintext.
        std::function<bool()> is_cancelled = {};  // Polled during an exchange, which ends once it returns true.
    };

    BlockingHttpConnection(const HostPort& address, Options options);
    BlockingHttpConnection(const BlockingHttpConnection&) = delete;

    // Sends a request and waits for the response. `headers` must include Host.
    HttpResponse exchange(std::string_view method, const std::string& target, const HttpHeaders& headers,
                          std::string_view body);
    bool is_closed();
    bool has_sent_all() const;  // False after a response that did not wait for the body.

 private:
    void finish(evhttp_request* request);

    const Options options_;
    bool is_closed_ = false;
    bool is_finished_ = false;
    HttpResponse response_;
    std::unique_ptr<event_base, void (*)(event_base*)> loop_;
    std::unique_ptr<evhttp_connection, void (*)(evhttp_connection*)> http_;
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
